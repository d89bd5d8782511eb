/**
 * Checks that a phase gives the same bits in stages as in one graph. The operations are the same,
 * but TensorFlow prepares each stage separately, and does not guarantee equal results. Gradients
 * are compared by a checksum of each bucket, which avoids keeping a full copy.
 */
import {
  type Bounds,
  bucketsOf,
  createChecksum,
  inputRows,
  overlaps,
  streams,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { isFrozen, type PhaseInputs, type PhaseOutputs, type Stages } from '@lockstep/tensorflow';
import { hasCounted, readLossAndStats } from '../inputs/tensors.ts';

/** The results of the whole phase. */
export interface Reference {
  readonly metricNames: readonly string[];
  readonly scalars: readonly number[];
  readonly buckets: readonly { readonly bounds: Bounds; readonly checksum: number }[];
}

const noiseRange = 2 ** -8;

/**
 * Makes the inputs for the comparison. Nearly constant weights get noise, since a layer that starts
 * at zero would hide any difference in the gradients of earlier layers. The noise is positive, so
 * that variances stay valid. Other weights are not copied, to save memory. Call this inside
 * `tf.tidy`.
 */
export function createProbe(tf: Tf, { weights, inputs }: PhaseInputs): PhaseInputs {
  const vary = (tensor: Tensor, index: number): Tensor =>
    tf.tidy(() => {
      if (
        isFrozen(tensor) ||
        tf.max(tensor).dataSync()[0]! - tf.min(tensor).dataSync()[0]! >= noiseRange
      )
        return tensor;
      const spec = { shape: [tensor.size], distribution: 'uniform' } as const;
      const noise = inputRows(spec, 0, streams.fingerprint, index, 0, 1);
      return tf.add(tensor, tf.mul(tf.tensor(noise, tensor.shape), noiseRange));
    });
  const varied = Object.entries(weights).map(
    ([name, tensors]) => [name, tensors.map(vary)] as const,
  );
  return { weights: Object.fromEntries(varied), inputs };
}

/**
 * Computes the phase as one graph. Returns undefined if all samples of the shard are masked out,
 * since a gradient of zeros or NaN would make the comparison meaningless.
 */
export function takeReference(tf: Tf, computeWhole: () => PhaseOutputs): Reference | undefined {
  let reference: Reference | undefined;
  tf.tidy(() => {
    const { gradient, rest = [], loss, metrics } = computeWhole();
    const metricNames = Object.keys(metrics);
    const scalars = [loss, ...Object.values(metrics)].flatMap((each) => [...each.dataSync()]);
    if (!hasCounted(readLossAndStats(metricNames, scalars))) return;
    const parts = [gradient, ...rest];
    const buckets = bucketsOf(parts.reduce((sum, { size }) => sum + size, 0)).map((bounds) => ({
      bounds,
      checksum: computeChecksum(tf, parts, 0, bounds),
    }));
    reference = { metricNames, scalars, buckets };
  });
  return reference;
}

export function hasEqualBits(
  tf: Tf,
  stages: Stages,
  probe: PhaseInputs,
  reference: Reference,
): boolean {
  const pass = stages.begin(probe);
  const isNextEqual = (range: Bounds): boolean => {
    const [gradient, scalars] = pass.next();
    return (
      [...(scalars?.dataSync() ?? [])].every((value, at) =>
        Object.is(value, reference.scalars[at]),
      ) &&
      reference.buckets
        .filter(({ bounds }) => overlaps(bounds, range))
        .every(
          ({ bounds, checksum }) =>
            computeChecksum(tf, [gradient!], range.start, bounds) === checksum,
        )
    );
  };
  try {
    return stages.order.every((range) => tf.tidy(() => isNextEqual(range)));
  } finally {
    pass.close();
  }
}

/** The checksum of a range of a gradient, of which `parts` are the elements from `offset` on. */
function computeChecksum(
  tf: Tf,
  parts: readonly Tensor[],
  offset: number,
  { start, end }: Bounds,
): number {
  const checksum = createChecksum();
  for (const part of parts) {
    const from = Math.max(0, start - offset);
    const count = Math.min(part.size, end - offset) - from;
    offset += part.size;
    if (count > 0) tf.tidy(() => checksum.add(tf.slice(part, from, count).dataSync()));
  }
  return checksum.value();
}
