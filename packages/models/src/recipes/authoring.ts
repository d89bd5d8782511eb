/** The exports of `lockstep` to a recipe file, in Node and in browsers. */
export {
  augment,
  augmentationDice,
  augmentationNoiseSize,
  defineRecipe,
  elementCount,
  gridColumns,
  gridPictures,
  imageScores,
  iterate,
  pictureGenerator,
  portableLog,
  stepName,
  textGenerator,
  updatedNetworks,
} from '@lockstep/shared';
export { clipConstraint } from '../layers/clip-constraint.ts';
export { lambdaLayer } from '../layers/lambda-layer.ts';
export { modulatedConv2d } from '../layers/modulated-conv2d.ts';
export { causalAttention, registerLayers } from '../layers/causal-attention.ts';
export { adaptLlama } from '../families/llama/adapt-llama.ts';
export { llamaNeeds } from '../families/llama/needs.ts';
export { resnetBase, resnetFeatures } from '../families/resnet/resnet.ts';
// For the recipes that `fit` writes, and for no other.
export { compiledModelRecipe } from './compiled-model.ts';
