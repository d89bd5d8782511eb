/**
 * All exports of this package, with every built-in recipe. All of it is internal
 * (docs/reference/upgrading.md).
 */
export * from './core.ts';
export { type Dtype, dtypes } from './export/dtypes.ts';
export {
  type FineTuned,
  ggufFiles,
  peftFiles,
  quantizedBaseOf,
  transformersFiles,
} from './export/language-model.ts';
export { writeTensorFile } from './export/tensor-file.ts';
export { gpt } from './families/gpt/gpt.ts';
export { builtInRecipe } from './families/index.ts';
export { copyOf } from './recipes/built-in-copy.ts';
