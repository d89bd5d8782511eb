/** The outputs of a model for one shard as one vector: of each, its rank, its shape and its values. */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';

export function packOutputs(tf: Tf, outputs: readonly Tensor[]): Tensor {
  return tf.concat(
    outputs.flatMap((output) => [
      tf.tensor1d([output.rank, ...output.shape]),
      tf.reshape(tf.cast(output, 'float32'), [-1]),
    ]),
  );
}

/** Returns each of a model's `count` outputs for a batch, from the vectors of its shards in a row. */
export function unpackOutputs(tf: Tf, packed: readonly number[], count: number): Tensor[] {
  let end = 0;
  const take = (length: number): number[] => packed.slice(end, (end += length));
  const parts: Tensor[][] = Array.from({ length: count }, () => []);
  while (end < packed.length)
    for (const ofOutput of parts) {
      const shape = take(take(1)[0]!);
      ofOutput.push(tf.tensor(Float32Array.from(take(elementCount(shape))), shape));
    }
  return parts.map((ofOutput) => tf.concat(ofOutput));
}
