/**
 * Takes a scalar such as 2 * (sum / count + mean) apart, into summands that each have one denominator.
 * They always add up to the scalar. `prove-means.ts` checks that each is a mean.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { type KernelCall, reshaping } from './watch-kernels.ts';

/** Computes a summand. */
export type Summand = () => Tensor;

/** Each is sent with every shard's result. */
const maximumSummands = 16;
/** Kernels that leave a single float32 as it is. */
const unchanging: ReadonlySet<string> = new Set([...reshaping, 'Cast', 'Mean', 'Sum']);

/**
 * Returns the summands of a kernel's output, or undefined if it is taken as a whole. `known`: those
 * of an input. `keep`: holds a tensor until the summands are computed.
 */
export function summandsOf(
  tf: Tf,
  { name, inputs, outputs: [output] }: KernelCall,
  known: (input: Tensor) => readonly Summand[] | undefined,
  keep: (tensor: Tensor) => Tensor,
): readonly Summand[] | undefined {
  const given = Object.values(inputs);
  if (output!.dtype !== 'float32' || given.some(({ size }) => size !== 1)) return undefined;
  if (unchanging.has(name)) return known(given[0]!);
  // A result of shape [1] may be that of the only sample in a shard.
  if (output!.rank > 0) return undefined;
  const whole = (input: Tensor): Summand => {
    const kept = keep(input);
    return () => kept;
  };
  const negated =
    (each: Summand): Summand =>
    () =>
      tf.neg(each());
  if (name === 'Neg') return known(given[0]!)?.map(negated);
  if (name === 'Multiply' || name === 'RealDiv') {
    const [sum, other] = name === 'Multiply' && !known(given[0]!) ? given.toReversed() : given;
    const factor = known(sum!) && keep(other!);
    return known(sum!)?.map(
      (each) => () => tf[name === 'RealDiv' ? 'div' : 'mul'](each(), factor!),
    );
  }
  if (!['Add', 'AddN', 'Sub'].includes(name)) return undefined;
  const all = given.flatMap((input, index) => {
    const own = known(input) ?? [whole(input)];
    return name === 'Sub' && index === 1 ? own.map(negated) : own;
  });
  return all.length > maximumSummands ? undefined : all;
}
