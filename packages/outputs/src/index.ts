/**
 * The exports for the coordinator, and for the page beside an exported model. `export/` and
 * `predict/` are entry points of their own, so that training does not load them.
 */
import type * as QualityFeatures from './image/quality-features.ts';
import type * as QualityScores from './image/quality-scores.ts';

export type {
  CommandContext,
  GenerateResult,
  OutputKind,
  Previewer,
  RunDescription,
  TrainedModel,
} from './common/output-kind.ts';
export type { GenerateRequest } from '@lockstep/shared';
export type { StoredRun } from './common/stored-run.ts';
export { createPreviewer, findOutputKind, outputKinds } from './kinds.ts';
export { playableTypes } from './common/playable-types.ts';
export { refuseCommand } from './common/refuse-command.ts';
export { renderReport } from './common/report.ts';
export { type ThroughputUnit, throughputUnit } from './common/throughput-unit.ts';

// The formats of samples, in which `inspect` shows data too.
export { encodeGrid, imageShape } from './common/grid.ts';
export { toPixelByte } from './common/pixel-byte.ts';
export { encodeRows } from './translation/comparison.ts';
export { classNames } from './image/class-names.ts';
export { type ImageLayout, imageLayout } from './image/layout.ts';
export { withOutput } from './media-outputs.ts';
export type { RecipeMedia } from './media/media-output.ts';
export { encodeDrawings, encodePlayable } from './media/preview.ts';
export { csvLine } from './table/csv-lines.ts';
export { dateFormats } from './table/csv.ts';

// The evaluation `quality`. Few runs have it, so its weights and ml-matrix are loaded when needed.
export const loadQualityFeatures = (): Promise<typeof QualityFeatures> =>
  import('./image/quality-features.ts');
export const loadQualityScores = (): Promise<typeof QualityScores> =>
  import('./image/quality-scores.ts');
export { translationRowNames } from './translation/preview.ts';
