/**
 * Many calls of functions as one graph, or as two (`stages.ts`), once it is known that this keeps
 * their bits. For a small model, the host spends longer on making a call than the GPU on computing
 * it.
 */
import { LockstepError, msg, option, type Tensor, type Tf } from '@lockstep/shared';
import type { Combine, CombinedCalls } from '../backend.ts';
import { isFrozen } from '../frozen.ts';
import { withNoise } from '../weight-noise.ts';
import type { Functions } from './functions.ts';
import { callOf } from './graph-of-calls.ts';
import { openStages, type Stages } from './stages.ts';
import type { Transfers } from './transfers.ts';

export function createCombine(tf: Tf, functions: Functions, { download }: Transfers): Combine {
  return async (inputs, makeCalls, lateInputs) => {
    const { result: results, calls } = await functions.trace(makeCalls);
    const traced = { inputs, calls: calls.map(callOf), results };
    const expected = bytesOf(download([...results.kept, ...results.read]));
    const combined = ({ begin, close }: Stages, isCut: boolean): CombinedCalls => ({
      begin,
      close,
      isCut,
      run(given) {
        const begun = begin(given);
        try {
          const { kept, read } = begun.launch();
          const [all] = download(read);
          tf.dispose([...read]);
          let end = 0;
          return {
            kept: [...kept],
            values: results.read.map(({ size }) => all!.slice(end, (end += size))),
          };
        } finally {
          begun.close();
        }
      },
    });
    const bytesFrom = ({ run }: CombinedCalls, given: readonly Tensor[]): Buffer => {
      const { kept, values } = run(given);
      const bytes = bytesOf([...download(kept), ...values]);
      tf.dispose(kept);
      return bytes;
    };

    const whole = combined(openStages(tf, functions, traced, inputs), false);
    if (!bytesFrom(whole, inputs).equals(expected)) {
      whole.close();
      throw new LockstepError(
        'numerics-mismatch',
        msg`This GPU computes other gradients for its shards together than one by one. Train with ${option({ topology: 'star' })}, and please report it.`,
      );
    }
    if (lateInputs === undefined) return whole;
    // Grappler rewrites each part by itself, and may fuse or add otherwise than in the whole phase.
    const cut = combined(openStages(tf, functions, traced, lateInputs.late), true);
    const shifted = inputs.map((tensor, index) =>
      lateInputs.weights.includes(tensor) && !isFrozen(tensor)
        ? withNoise(tf, tensor, index)
        : tensor,
    );
    const isEqual =
      bytesFrom(cut, inputs).equals(expected) &&
      bytesFrom(cut, shifted).equals(bytesFrom(whole, shifted));
    tf.dispose(shifted.filter((tensor) => !inputs.includes(tensor)));
    (isEqual ? whole : cut).close();
    return isEqual ? cut : whole;
  };
}

const bytesOf = (arrays: readonly Float32Array[]): Buffer =>
  Buffer.concat(arrays.map((each) => Buffer.from(each.buffer, each.byteOffset, each.byteLength)));
