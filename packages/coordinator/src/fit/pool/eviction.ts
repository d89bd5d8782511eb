/** Which variant of a pool gives way to a new one. Pure. */
import { maximumVariants } from '@lockstep/shared';
import type { ModelSource } from '../copy/model-source.ts';

type Sized = Pick<ModelSource, 'modelKey' | 'weightBytes'>;

/** Each variant has its own weights and optimizer. Beyond so many bytes of weights, few are kept. */
const budgetBytes = 256 * 2 ** 20;
/** So many different models are kept whatever their size: enough for a CycleGAN. */
const keptModels = 4;

/**
 * Returns the position of the variant to replace, or undefined if there is room. `held` begins with
 * the one that was unused for longest.
 */
export function chooseEvicted(held: readonly Sized[], added: Sized): number | undefined {
  const bytes = held.reduce((sum, { weightBytes }) => sum + weightBytes, added.weightBytes);
  if (bytes <= budgetBytes) return held.length < maximumVariants ? undefined : 0;
  const otherShape = held.findIndex(({ modelKey }) => modelKey === added.modelKey);
  if (otherShape >= 0) return otherShape;
  return held.length < keptModels ? undefined : 0;
}
