/** What the coordinator and the workers import of this package. All of it is internal (docs/upgrading.md). */
export { gpt } from './families/gpt/gpt.ts';
export { builtInRecipe, recipeNames } from './families/index.ts';
export { readLayersModel } from './formats/layers-model.ts';
export { type Matches, matchNames, parametersOf } from './formats/match-names.ts';
export type { NamedWeight } from './formats/named-weight.ts';
export { indexFile, isPublishedModel, readPublishedModel, weightsFile } from './formats/published-model.ts';
export { invalid } from './formats/source-file.ts';
export { fetchConfig, fetchFile, fetchModel, fetchTokenizer, listWeightFiles, pinRevision } from './hub/hugging-face.ts';
export { asRemote, isRemote } from './hub/source.ts';
export { copyAdvice, copyOf } from './recipes/built-in-copy.ts';
export { loadBuiltInRecipe, type LoadedRecipe, loadRecipe, recipeModules, recipePlace, whereIn } from './recipes/recipe-file.ts';
export { type Adapter, adapterOf, mergeAdapter } from './families/llama/adapter.ts';
export { isLlamaFamily, type LlamaConfig, parseLlamaConfig } from './families/llama/config.ts';
export { checkBaseConfig, describeBase, findBaseFile, readBaseConfig, tensorsOfBase } from './bases/base-files.ts';
export { float32Of, listTensors, readTensor, type StoredTensor } from './formats/safetensors.ts';
export { type AdaptedLlama, adapterFor, adaptLlama, type LlamaOptions } from './families/llama/adapt-llama.ts';
export { trainedParameters, trainingBytes, type TrainingShape } from './families/llama/memory.ts';
export { obtainBases } from './bases/obtain-bases.ts';
