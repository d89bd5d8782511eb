/**
 * Finds the count by which a loss or a metric divides, such as that of unmasked words, while it is
 * computed. Weighted by their counts, the shards' results add up to the batch's. What is found here is
 * only a proposal: `prove-means.ts` checks it before a run is split.
 */
import { type Apply, stepName, type Tensor, type Tf } from '@lockstep/shared';
import { divisorNames, summandName, weightName } from '../inputs/tensors.ts';
import { floorOfClip } from './divisors.ts';
import { type Summand, summandsOf } from './summands.ts';
import { isWithin, type KernelCall, reshaping, watchKernels } from './watch-kernels.ts';

/** A scalar that adds up something of all samples, and through which no gradient flows. */
interface Count {
  /** Its factor as a weight, which makes that the number of samples if all their elements count. */
  readonly scale: number;
  readonly isSum: boolean;
  /** What keeps it from zero, as in max(count, amount) or count + amount. */
  readonly guard?: {
    readonly isFloor: boolean;
    readonly count: Tensor;
    readonly amount: Tensor | number;
  };
}

/** A division by a count. */
interface Division {
  /** The divisor as the function has written it. */
  readonly divisor: Tensor;
  /** Whether a function of `tf.losses` has divided, by a count that its caller cannot see. */
  readonly isOfLosses: boolean;
  /** Whether a guard may change the quotient of a whole batch, as max(count, 1) does. */
  readonly hasFloor: boolean;
  /** Returns the count without its guard, as a weight. */
  readonly count: () => Tensor;
  /** Returns the weight of the quotient. It is never zero. */
  readonly weight: () => Tensor;
  /** Returns the least weight of a whole batch, if the count has a floor. */
  readonly floor: () => Tensor | undefined;
}

/** What a tensor depends on. Constants have no entry. */
interface Origin {
  readonly hasSamples: boolean;
  readonly isLearned: boolean;
  readonly count?: Count | undefined;
  readonly division?: Division | undefined;
  readonly summands?: readonly Summand[] | undefined;
}

export interface Counted {
  readonly networks: Record<string, Apply>;
  readonly inputs: Readonly<Record<string, Tensor>>;
  /** The weights, if the function will be differentiated. */
  readonly weights?: readonly Tensor[];
  /** Leaves the divisions as they are written, for a proof. */
  readonly onlyWatches?: boolean;
  /** The part of an epsilon beside a sum that this shard adds. Those of a batch add up to 1, the default. */
  readonly share?: number;
}

export interface CountFinder {
  /** Calls the function. It must use the networks that it is given here. */
  run<Result>(call: (networks: Record<string, Apply>) => Result): Result;
  /**
   * Returns what weights these results: the `weight` that the function has declared for those of `about`,
   * unless their counts are more exact. Otherwise any summands, and what `divisorNames` names.
   */
  weigh(
    results: Readonly<Record<string, Tensor>>,
    declared: Tensor | undefined,
    about?: readonly Tensor[],
  ): Record<string, Tensor>;
  dispose(): void;
}

/**
 * Stands in for a count of zero, so that the shard's sum survives the division and the weighting. In
 * float32, adding it changes no count above 1e-7.
 */
const leastCount = 2 ** -50;
/**
 * The floor of a shard in which `tf.divNoNan` finds a count of zero. A batch has the least floor of its
 * shards, so its quotient vanishes if all are such.
 */
const vanishingFloor = 2 ** 100;
const unchanging: ReadonlySet<string> = new Set([...reshaping, 'Cast']);

export function createCountFinder(tf: Tf, counted: Counted): CountFinder {
  const { inputs, weights, onlyWatches = false, share = 1 } = counted;
  const origins = new WeakMap<object, Origin>();
  const originOf = ({ dataId }: Tensor): Origin | undefined => origins.get(dataId);
  const samples = Object.entries(inputs).flatMap(([name, each]) => (name === stepName ? [] : each));
  for (const { dataId } of samples) origins.set(dataId, { hasSamples: true, isLearned: false });
  for (const { dataId } of weights ?? [])
    origins.set(dataId, { hasSamples: false, isLearned: true });
  const kept: Tensor[] = [];
  const keep = (tensor: Tensor): Tensor => kept[kept.push(tf.keep(tensor.clone())) - 1]!;
  /** Networks may be replayed without calling kernels, so their insides are never watched. */
  let isInNetwork = false;
  /** The division whose kernel is running. */
  let division: Division | undefined;
  /** The last division's divisor as it is written, and as it is used. */
  let replaced: readonly [object, Tensor] | undefined;

  function prepare(name: string, given: KernelCall['inputs']): KernelCall['inputs'] {
    // `divNoNan` must keep the sum of a shard whose count is zero: other shards may count.
    if (name === 'Equal' && given['a']!.dataId === replaced?.[0] && isWithin(tf, 'divNoNan'))
      return { ...given, a: replaced[1] };
    const count = name === 'RealDiv' && !isInNetwork ? originOf(given['b']!)?.count : undefined;
    if (count === undefined) return given;
    const written = keep(given['b']!);
    const { made, used } = divide(tf, written, count, keep, share);
    const b = onlyWatches ? given['b']! : used();
    division = made;
    replaced = [given['b']!.dataId, b];
    return { ...given, b };
  }

  function ran(call: KernelCall): void {
    const known = isInNetwork ? [] : Object.values(call.inputs).flatMap((x) => originOf(x) ?? []);
    if (known.length === 0) return;
    const hasSamples = known.some((each) => each.hasSamples);
    const inherited = known.find((each) => each.division)?.division;
    const summands =
      inherited && !division ? summandsOf(tf, call, (x) => originOf(x)?.summands, keep) : undefined;
    const own = division ?? inherited;
    for (const { dataId, dtype } of call.outputs) {
      const isLearned = dtype === 'float32' && known.some((each) => each.isLearned);
      const mayCount = hasSamples && !isLearned && own === undefined;
      const count = mayCount ? countOf(call, originOf, samples[0]!.shape[0], keep) : undefined;
      origins.set(dataId, { hasSamples, isLearned, count, division: own, summands });
    }
    division = undefined;
  }

  function applyNetwork(network: Apply, self: unknown, given: unknown[]): unknown {
    const wasInNetwork = isInNetwork;
    isInNetwork = true;
    try {
      const result: unknown = Reflect.apply(network, self, given);
      const hasSamples = given.some((x) => x instanceof tf.Tensor && originOf(x)?.hasSamples);
      for (const output of [result].flat())
        if (output instanceof tf.Tensor && !origins.has(output.dataId))
          origins.set(output.dataId, { hasSamples, isLearned: weights !== undefined });
      return result;
    } finally {
      isInNetwork = wasInNetwork;
    }
  }

  /** The summands of a result that no single count weights rightly, by `summandName`. */
  function takeApart(name: string, result: Tensor): [string, Tensor][] {
    const { division: first, summands = [] } = originOf(result) ?? {};
    const tensors = summands.map((each) => watchKernels(tf, { prepare, ran }, each));
    // A shared summand is its own average under any count, unless that is raised to a floor.
    const differs = ({ division: own, hasSamples }: Partial<Origin> = {}): boolean =>
      own ? own !== first : hasSamples === true || first!.hasFloor;
    if (!tensors.some((each) => differs(originOf(each)))) return [];
    return tensors.map((each, index) => [summandName(name, index), each.clone()]);
  }

  const networks = Object.entries(counted.networks).map(
    ([name, network]) => [name, new Proxy(network, { apply: applyNetwork })] as const,
  );
  return {
    run: (call) => watchKernels(tf, { prepare, ran }, () => call(Object.fromEntries(networks))),
    weigh(results, declared, about = Object.values(results)) {
      if (declared && takesDeclared(originOf, about, declared)) return { [weightName]: declared };
      const summands = Object.entries(results).flatMap((each) => takeApart(...each));
      const divisors = [...Object.entries(results), ...summands].flatMap(([name, result]) =>
        describeDivision(name, originOf(result)?.division, onlyWatches),
      );
      return Object.fromEntries([...summands, ...divisors]);
    },
    dispose: () => tf.dispose(kept),
  };
}

function takesDeclared(
  originOf: (tensor: Tensor) => Origin | undefined,
  results: readonly Tensor[],
  declared: Tensor,
): boolean {
  // As a weight, max(count, 1) would count one sample for each empty shard.
  const isGuarded = originOf(declared)?.count?.guard !== undefined;
  const divisions = results.flatMap((each) => originOf(each)?.division ?? []);
  return !divisions.some(({ isOfLosses }) => isOfLosses || isGuarded);
}

/** A run needs the weight and the floor of a result. A proof checks its count against its divisor. */
function describeDivision(
  result: string,
  division: Division | undefined,
  isForProof: boolean,
): [string, Tensor][] {
  if (division === undefined) return [];
  const names = divisorNames(result);
  const other = isForProof ? division.divisor.clone() : division.floor();
  const count: [string, Tensor] = [names.count, isForProof ? division.count() : division.weight()];
  return other ? [count, [isForProof ? names.divisor : names.floor, other]] : [count];
}

type Keep = (tensor: Tensor) => Tensor;

/** Says which count a kernel's output is, if any. Its inputs depend on samples. */
function countOf(
  { name, inputs, attributes, outputs }: KernelCall,
  originOf: (tensor: Tensor) => Origin | undefined,
  sampleCount: number,
  keep: Keep,
): Count | undefined {
  const { x, a, b } = inputs;
  if (outputs[0]!.size !== 1) return undefined;
  if (unchanging.has(name)) return originOf(x ?? inputs['input']!)?.count;
  // A result of shape [1] may be that of the only sample in a shard.
  if (name === 'Sum' && outputs[0]!.rank === 0)
    return { scale: sampleCount / x!.size, isSum: true };
  if (name === 'Mean' && outputs[0]!.rank === 0) return { scale: sampleCount, isSum: false };
  const amount = floorOfClip({ name, attributes });
  const clipped = amount === undefined ? undefined : originOf(x!)?.count;
  if (clipped && !clipped.guard)
    return { ...clipped, guard: { isFloor: true, count: keep(x!), amount: amount! } };
  if (a === undefined || b === undefined) return undefined;
  const [tensor, constant] = originOf(a) === undefined && name !== 'RealDiv' ? [b, a] : [a, b];
  const count = originOf(tensor)?.count;
  if (count === undefined || count.guard) return undefined;
  const other = originOf(constant);
  // Two counts add up to one, as true and false positives do.
  if (other) return name === 'Add' && other.count && !other.count.guard ? count : undefined;
  if (name === 'Multiply' || name === 'RealDiv') return count;
  if (name !== 'Maximum' && name !== 'Add') return undefined;
  const guard = { isFloor: name === 'Maximum', count: keep(tensor), amount: keep(constant) };
  return { ...count, guard };
}

/**
 * Describes a division by a count, and what a shard divides by in its place. A floor holds for the
 * count of the whole batch, so a shard leaves it out. An epsilon is added to that count once, so a
 * shard adds its `share`. Beside a mean, the shard's weight does that.
 */
function divide(
  tf: Tf,
  divisor: Tensor,
  { scale, isSum, guard }: Count,
  keep: Keep,
  share: number,
) {
  const count = guard?.count ?? divisor;
  const asWeight = (tensor: Tensor | number): Tensor =>
    tf.mul(tf.reshape(tf.cast(tensor, 'float32'), []), scale);
  let replacement = divisor;
  const mayVanish = guard === undefined && isWithin(tf, 'divNoNan');
  const made: Division = {
    divisor,
    isOfLosses: isWithin(tf, 'computeWeightedLoss'),
    hasFloor: mayVanish || guard?.isFloor === true,
    count: () => asWeight(count),
    weight: () => asWeight(replacement),
    floor() {
      if (mayVanish)
        return tf.where(tf.equal(tf.reshape(count, []), 0), vanishingFloor, -vanishingFloor);
      if (!guard?.isFloor) return undefined;
      // As a weight, the floor of a mean grows with the samples.
      return isSum ? asWeight(guard.amount) : tf.div(asWeight(guard.amount), share);
    },
  };
  function used(): Tensor {
    const hasEpsilon = guard !== undefined && !guard.isFloor;
    if (hasEpsilon && (!isSum || share === 1)) return replacement;
    const added = hasEpsilon ? tf.mul(guard.amount, share) : leastCount;
    replacement = keep(tf.reshape(tf.add(tf.cast(count, 'float32'), added), divisor.shape));
    return replacement;
  }
  return { made, used };
}
