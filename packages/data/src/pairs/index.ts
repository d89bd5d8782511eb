/** `@lockstep/data/pairs`: the pairs of images on which a trained model is scored. */
export { loadTestPairs, type TestPairFlags } from './load-test-pairs.ts';
