/**
 * `@lockstep/outputs/core`: what every training needs. Of the kinds of output it imports images
 * only: `loadOutputKind` loads the others.
 */
import type * as QualityScores from './image/quality-scores.ts';

export type { CommandContext, InProcess, OutputKind, Previewer } from './common/output-kind.ts';
export type { GenerateResult, RunDescription, TrainedModel } from './common/trained-model.ts';
export type { StoredRun } from './common/stored-run.ts';
export { playableTypes } from './common/playable-types.ts';
export { type ThroughputUnit, throughputUnit } from './common/throughput-unit.ts';
export { translationRowNames } from './common/translation-rows.ts';
export { createPreviewer, loadOutputKind } from './load-kind.ts';

// The evaluation `quality`. Few runs have it, so ml-matrix is loaded when needed.
export const loadQualityScores = (): Promise<typeof QualityScores> =>
  import('./image/quality-scores.ts');
