/**
 * The exports for the commands that use a trained model, with all kinds of output. Training imports
 * only `core.ts`. Exporting and predicting have entry points of their own.
 */
import type * as QualityFeatures from './image/quality-features.ts';

export * from './core.ts';
export type { GenerateRequest } from '@lockstep/shared';
export { findOutputKind, outputKinds } from './kinds.ts';
export { describeModel } from './common/describe-model.ts';
export { refuseOtherFlags } from './common/flags.ts';
export type { Evaluation } from './common/output-kind.ts';
export { refuseCommand } from './common/refuse-command.ts';
export { renderReport } from './common/report.ts';

// The formats of samples, in which `inspect` shows data too.
export { csvLine } from './common/csv-lines.ts';
export { dateFormats } from './common/date-formats.ts';
export { encodeGrid, imageShape } from './common/grid.ts';
export { encodeRows } from './common/image-rows.ts';
export { toPixelByte } from './common/pixel-byte.ts';
export { classNames } from './image/class-names.ts';
export { type ImageLayout, imageLayout } from './image/layout.ts';
export { withOutput } from './media-outputs.ts';
export type { RecipeMedia } from './media/media-output.ts';
export { encodeDrawings, encodePlayable } from './media/preview.ts';

export const loadQualityFeatures = (): Promise<typeof QualityFeatures> =>
  import('./image/quality-features.ts');
