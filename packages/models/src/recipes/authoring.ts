/** The exports of `lockstep` to a recipe file, in Node and in browsers. */
export {
  augment,
  augmentationDice,
  augmentationNoiseSize,
  causalAttention,
  defineRecipe,
  elementCount,
  gridColumns,
  gridPictures,
  iterate,
  modulatedConv2d,
  pictureGenerator,
  portableLog,
  registerLayers,
  stepName,
  textGenerator,
  updatedNetworks,
} from '@lockstep/shared';
export { adaptLlama } from '../families/llama/adapt-llama.ts';
export { llamaNeeds } from '../families/llama/needs.ts';
export { resnetBase, resnetFeatures } from '../families/resnet/resnet.ts';
// For the recipes that `fit` writes, and for no other.
export { compiledModelRecipe } from './compiled-model.ts';
