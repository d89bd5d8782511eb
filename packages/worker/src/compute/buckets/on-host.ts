/** A round in buckets (`last-shard.ts`) on a CPU. */
import {
  atOnce,
  type Bounds,
  emptyFlat,
  free,
  roundedInSlice,
  roundFlat,
  sumInto,
} from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { BegunShard, GradientAnswer, ShardsToSum, SumMemory, Sums } from '../gradient-job.ts';
import { noiseInputs } from '../phase-pass.ts';
import type { DataRows } from '../rows.ts';
import { createInputTensors } from '../tensors.ts';
import { beginShard, type NotCut, splitOffLast } from './last-shard.ts';

export interface HostTools {
  /** Computes shards whole. */
  readonly sum: (shards: ShardsToSum, memory?: SumMemory) => Promise<Sums>;
  readonly dataRows: DataRows;
  readonly notCut: (why: NotCut) => void;
}

export async function sumInBucketsOnHost(
  context: ComputeContext,
  { sum, dataRows, notCut }: HostTools,
  all: ShardsToSum,
  memory?: SumMemory,
): Promise<Sums & Pick<GradientAnswer, 'pending'>> {
  const { earlier, siblingCount, last } = splitOffLast(all);
  const { flats, outcomes } = await sum(earlier, memory);
  // The total is made in the memory of the farthest sibling.
  const nearer = flats.splice(all.nodes.length).toReversed();
  const addTo = (range: Bounds, gradient: Float32Array): void => {
    const siblings = [...nearer, flats.at(-1)!].map((flat) =>
      flat.subarray(range.start, range.end),
    );
    siblings.reduce((addend, sibling) => {
      sumInto(sibling, [sibling, addend], roundedInSlice(range, all.rounded));
      return sibling;
    }, gradient);
  };
  const offered: SumMemory = (_, length) => memory?.(all.nodes.length - 1, length);
  const shard = beginOnHost(context, dataRows, last);
  if (!('order' in shard)) {
    notCut(shard);
    const whole = await sum(last, siblingCount === 0 ? offered : undefined);
    const [gradient] = whole.flats as [Float32Array];
    if (siblingCount === 0) flats.push(gradient);
    else addTo({ start: 0, end: gradient.length }, gradient);
    if (siblingCount > 0) [gradient, ...nearer].forEach(free);
    return { flats, outcomes: [...outcomes, ...whole.outcomes] };
  }
  const length = Math.max(...shard.order.map(({ end }) => end));
  if (siblingCount === 0) flats.push(offered(0, length) ?? emptyFlat(length));
  const waiting = [...shard.order];
  async function computeNext(): Promise<void> {
    const bucket = waiting.shift()!;
    const { start, end } = bucket;
    const gradient =
      siblingCount === 0 ? flats.at(-1)!.subarray(start, end) : emptyFlat(end - start);
    const tensor = (shard as BegunShard).next();
    context.backend.readInto!(gradient, [tensor]);
    tensor.dispose();
    atOnce(roundFlat(gradient, roundedInSlice(bucket, all.rounded)));
    if (siblingCount > 0) {
      addTo(bucket, gradient);
      free(gradient);
    }
    if (waiting.length === 0) all.shardDone?.();
  }
  const close = (): void => {
    shard.close();
    nearer.forEach(free);
  };
  const pending = { order: shard.order, computeNext, close };
  return { flats, outcomes: [...outcomes, shard.outcome], pending };
}

function beginOnHost(
  { backend: { tf }, recipe, evaluator }: ComputeContext,
  dataRows: DataRows,
  { phase, round, shards, sizes, weights, fieldsOf, random }: ShardsToSum,
): BegunShard | NotCut {
  const [shard] = shards as [number];
  const count = sizes[shard]!;
  const declared = random.take(round, shard, recipe.phases[phase]!.inputs);
  const rows = { ...declared, ...dataRows(fieldsOf(shard)) };
  const { noise, inBuckets } = evaluator.compiledFor(phase, count, weights, () => rows);
  const drawn = noise.map(({ spec }, index) => random.noiseOf(round, shard)(spec, index));
  const inputs = {
    ...createInputTensors(tf, recipe)(rows, count),
    ...noiseInputs(tf, noise, drawn),
  };
  return beginShard(
    shard,
    inBuckets({ weights, inputs }),
    (tensors) => tensors.map((tensor) => tensor.dataSync<'float32'>()),
    () => {
      tf.dispose(inputs);
      [...Object.values(declared), ...drawn].forEach(free);
    },
  );
}
