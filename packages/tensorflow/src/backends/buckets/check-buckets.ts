/**
 * Finds out whether a phase has the same bits in pieces as whole. They have the same operations, but
 * TensorFlow prepares each piece by itself, and promises nothing.
 */
import { bucketsOf, createChecksum, type Tensor, type Tf } from '@lockstep/shared';
import { isFrozen } from '../frozen.ts';
import type { BucketSession, Session } from '../recording/session.ts';
import { leastSpread, withNoise } from '../weight-noise.ts';

/** Runs both on these inputs, of which the first `weightCount` are weights. */
export function hasEqualBits(
  tf: Tf,
  { whole, pieces }: { readonly whole: Session; readonly pieces: BucketSession },
  inputs: readonly Tensor[],
  weightCount: number,
): boolean {
  // Only those get noise, since a copy of all weights might not fit into memory.
  const isUniform = (tensor: Tensor): boolean =>
    tf.tidy(() => tf.sub(tf.max(tensor), tf.min(tensor)).dataSync()[0]! < leastSpread);
  return tf.tidy(() => {
    const probe = inputs.map((tensor, index) =>
      index < weightCount && !isFrozen(tensor) && isUniform(tensor)
        ? withNoise(tf, tensor, index)
        : tensor,
    );
    const found = checksumsOfPieces(tf, pieces, probe);
    const [gradient, ...others] = whole.run(probe);
    const rest = others.splice(found.scalars.length);
    return (
      others.every((scalar, index) => checksumOf([scalar]) === found.scalars[index]) &&
      checksumsOfBuckets(tf, [gradient!, ...rest]).every(
        ({ start, checksum }) => found.buckets.get(start) === checksum,
      )
    );
  });
}

function checksumsOfPieces(tf: Tf, { order, begin }: BucketSession, inputs: readonly Tensor[]) {
  const { next, close } = begin(inputs);
  const scalars: number[] = [];
  const buckets = new Map<number, number>();
  try {
    for (const { start } of order)
      tf.tidy(() => {
        const [bucket, ...others] = next();
        buckets.set(start, checksumOf([bucket!]));
        scalars.push(...others.map((scalar) => checksumOf([scalar])));
      });
  } finally {
    close();
  }
  return { scalars, buckets };
}

/** Reads a gradient that is in parts bucket by bucket, so that no copy of the whole is made. */
function checksumsOfBuckets(tf: Tf, parts: readonly Tensor[]) {
  let length = 0;
  const starts = parts.map(({ size }) => (length += size) - size);
  return bucketsOf(length).map(({ start, end }) => {
    const sharesOf = (part: Tensor, index: number): Tensor[] => {
      const from = Math.max(0, start - starts[index]!);
      const count = Math.min(part.size, end - starts[index]!) - from;
      return count > 0 ? [tf.slice(part, from, count)] : [];
    };
    return { start, checksum: tf.tidy(() => checksumOf(parts.flatMap(sharesOf))) };
  });
}

/** The checksum of the elements of these tensors in a row. */
function checksumOf(tensors: readonly Tensor[]): number {
  const checksum = createChecksum();
  for (const tensor of tensors) {
    const { buffer, byteOffset, byteLength } = tensor.dataSync();
    checksum.add(new Uint8Array(buffer, byteOffset, byteLength));
  }
  return checksum.value();
}
