/**
 * The gradients of a worker's shards on a GPU: their inputs go up together, sums follow the tree of
 * `tree.ts`, and one download ends it.
 */
import {
  foldTree,
  free,
  type InputSpec,
  pixelTable,
  type Rounded,
  type ShardOutcome,
  streams,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Accelerator, CallResults, Terms } from '@lockstep/tensorflow';
import type { ComputeContext } from './compute.ts';
import type { Device } from './device.ts';
import { pack } from './input-memory.ts';
import { noiseName } from './phase-pass.ts';
import { createDataRows, type FieldBytes } from './rows.ts';
import type { KeptAnswer, ShardsToSum, Sums } from './shard-gradients.ts';
import { createInputTensors, statsOf, type Rows } from './tensors.ts';

/**
 * Computes and sums shards on the device. Returns undefined if a shard may have had no sample that
 * counts, and its gradient of NaN has spoilt a sum: only the host can tell, shard by shard.
 */
export function sumOnDevice(
  device: Device,
  context: ComputeContext,
  all: ShardsToSum,
): Promise<Sums | undefined> {
  return withRound(device, context, all, async ({ makeCalls }) => {
    const { kept, read, metrics } = await makeCalls();
    // Together, since the host waits for each download.
    const values = device.accelerator.download([...kept, ...read]);
    const [flats, outcomes] = [
      values.splice(0, kept.length),
      outcomesOf(all.shards, metrics, values),
    ];
    const isSpoilt = ({ loss, weight }: ShardOutcome): boolean =>
      Number.isNaN(loss) || (weight === 0 && flats.some((flat) => flat.some(Number.isNaN)));
    if (!outcomes.some(isSpoilt)) return { flats, outcomes };
    flats.forEach(free);
    return undefined;
  });
}

/**
 * Computes and sums shards on the device, and downloads only their losses. The caller disposes the
 * sums. A replica has the same shards in round after round, so for a small model it pays to make
 * all their calls one.
 */
export function keepOnDevice(
  device: Device,
  context: ComputeContext,
  all: ShardsToSum,
): Promise<Pick<KeptAnswer, 'tensors' | 'outcomes'>> {
  const { accelerator, roundFor } = device;
  const { combine } = accelerator;
  const { phase, shards, shardDone } = all;
  return withRound(device, context, all, async ({ inputs, isSmall, makeCalls }) => {
    if (!isSmall || combine === undefined || shardDone !== undefined) {
      const { kept, read, metrics } = await makeCalls();
      const outcomes = outcomesOf(shards, metrics, accelerator.download(read));
      return { tensors: kept.map((sum) => sum.clone()), outcomes };
    }
    const { run, metrics } = await roundFor(`${phase} ${shards.join()}`, async () => {
      let traced: ReturnType<Round['makeCalls']> | undefined;
      const combined = await combine(inputs, () => (traced = makeCalls()));
      return { ...combined, metrics: (await traced!).metrics };
    });
    const { kept, values } = run(inputs);
    return { tensors: kept, outcomes: outcomesOf(shards, metrics, values) };
  });
}

interface Round {
  /** The weights, and the inputs of all shards, on the device. */
  readonly inputs: readonly Tensor[];
  /** Whether the gradients and the pixels of all shards may wait in the GPU's memory together. */
  readonly isSmall: boolean;
  /** Computes the sums, and for each shard its loss, followed by the metrics of these names. */
  readonly makeCalls: () => Promise<CallResults & { readonly metrics: readonly string[] }>;
}

/**
 * Uploads the inputs of a round. They, and the results of `makeCalls`, are disposed after `use`.
 */
async function withRound<Found>(
  device: Device,
  context: ComputeContext,
  all: ShardsToSum,
  use: (round: Round) => Promise<Found>,
): Promise<Found> {
  const { accelerator } = device;
  const { tf } = context.backend;
  const { shards, nodes, sizes, rounded, shardDone } = all;
  /** Tensors that outlive a `tf.tidy`, and arrays that they were made of. */
  const [tensors, arrays] = [[] as Tensor[], [] as Float32Array[]];
  const kept = <Made extends Tensor>(tensor: Made): Made => (tensors.push(tensor), tensor);
  try {
    const prepared = new Map(
      shards.map((shard) => [shard, prepareShard(device, context, all, shard, tensors, arrays)]),
    );
    const weights = Object.values(all.weights).flat();
    const inputs = [...weights, ...[...prepared.values()].flatMap((each) => each.inputs)];
    accelerator.upload(inputs);
    device.memory.wait();
    const makeCalls: Round['makeCalls'] = async () => {
      const pixelsOf = createPixels(accelerator, prepared, kept);
      const { added, settled } = createLateSums(accelerator, rounded, kept);
      const [sums, scalars] = [[] as Tensor[], [] as Tensor[]];
      let names: string[] = [];
      const ofShard = (shard: number): Terms => {
        const pixels = pixelsOf(shard);
        const { gradient, loss, metrics } = tf.tidy(() => ({
          ...prepared.get(shard)!.run(pixels),
        }));
        tf.dispose(pixels);
        names = Object.keys(metrics);
        scalars.push(...[loss, ...Object.values(metrics)].map(kept));
        shardDone?.();
        return added({ gradient: kept(gradient) });
      };
      for (const node of nodes)
        sums.push(
          settled(
            await foldTree(node, sizes.length, ofShard, (left, right) => added({ left, right })),
          ),
        );
      return { kept: sums, read: scalars, metrics: names };
    };
    const isSmall = shards.length * bytesOf(weights) + pixelBytesOf(prepared) <= waitingBytes;
    return await use({ inputs, isSmall, makeCalls });
  } finally {
    for (const tensor of tensors) tensor.dispose();
    arrays.forEach(free);
  }
}

/** `values`: of each shard, its loss and then the metrics of these names. */
function outcomesOf(
  shards: readonly number[],
  names: readonly string[],
  values: readonly Float32Array[],
): ShardOutcome[] {
  const count = 1 + names.length;
  return shards.map((shard, index) => {
    const [loss, ...metrics] = values.slice(index * count, (index + 1) * count);
    const stats = statsOf(names, metrics);
    return { shard, loss: stats.weight === 0 ? 0 : loss![0]!, ...stats };
  });
}

const bytesOf = (tensors: readonly Tensor[]): number =>
  tensors.reduce((sum, { size }) => sum + 4 * size, 0);

/**
 * Most bytes that wait on the GPU for the work of several shards to be one call. For small models,
 * calls are most of the host's time.
 */
const waitingBytes = 2 ** 25;

type KeepTensor = (tensor: Tensor) => Tensor;

/** Adds small gradients all at once, and large ones as they come, which frees their memory. */
function createLateSums(accelerator: Accelerator, rounded: Rounded, kept: KeepTensor) {
  const leavesOf = (terms: Terms): Tensor[] =>
    'left' in terms
      ? [terms.left, terms.right].flatMap(leavesOf)
      : ['sum' in terms ? terms.sum : terms.gradient];
  function settled(terms: Terms): Tensor {
    if ('sum' in terms) return terms.sum;
    const sum = kept(accelerator.sum(terms, rounded));
    for (const leaf of leavesOf(terms)) leaf.dispose();
    return sum;
  }
  return {
    settled,
    added: (terms: Terms): Terms =>
      bytesOf(leavesOf(terms)) > waitingBytes ? { sum: settled(terms) } : terms,
  };
}

type PreparedShards = ReadonlyMap<number, ReturnType<typeof prepareShard>>;

/** The memory that the images of all shards take as numbers. */
const pixelBytesOf = (prepared: PreparedShards): number =>
  4 * bytesOf([...prepared.values()].flatMap(({ images }) => images.map(({ packed }) => packed)));

/**
 * Returns the function that gives a shard's images as numbers, by input. Small ones are converted
 * for all shards at once.
 */
function createPixels(accelerator: Accelerator, prepared: PreparedShards, kept: KeepTensor) {
  const all = [...prepared.values()].flatMap(({ images }) => images);
  const early =
    pixelBytesOf(prepared) <= waitingBytes ? accelerator.lookUp(all).map(kept) : undefined;
  return (shard: number): Record<string, Tensor> => {
    const { images } = prepared.get(shard)!;
    const numbers =
      early === undefined
        ? accelerator.lookUp(images).map(kept)
        : images.map((each) => early[all.indexOf(each)]!);
    return Object.fromEntries(images.map(({ name }, index) => [name, numbers[index]!]));
  };
}

/**
 * Makes a shard's inputs, and adds those that are still on the host to `tensors` and `arrays`.
 * `run` runs its phase.
 */
function prepareShard(
  { memory, noise: { names, normalsOf, draws, draw } }: Device,
  { backend: { tf }, recipe, evaluator }: ComputeContext,
  { phase, round, shards, sizes, weights, fieldsOf, random }: ShardsToSum,
  shard: number,
  tensors: Tensor[],
  arrays: Float32Array[],
) {
  const [count, fields, wanted] = [sizes[shard]!, fieldsOf(shard), recipe.phases[phase]!.inputs];
  const rowsOf = (declared: Rows, some: readonly FieldBytes[]): Rows => ({
    ...declared,
    ...createDataRows()(some),
  });
  const { noise, run } = evaluator.compiledFor(phase, count, weights, () =>
    rowsOf(random.take(round, shard, wanted), fields),
  );
  const large = random.declared.filter(({ name, spec }) => wanted.includes(name) && draws(spec));
  const small = wanted.filter((name) => !large.some((each) => each.name === name));
  const declared = random.take(round, shard, small);
  const numbers = fields.filter(({ input }) => !('range' in input.spec));
  const inputs = createInputTensors(tf, recipe)(rowsOf(declared, numbers), count);
  tensors.push(...Object.values(inputs));
  arrays.push(...Object.values(declared));
  const place = `${phase} ${shards.indexOf(shard)}`;
  const drawnThere = (spec: InputSpec, shape: readonly number[], stream: number): Tensor =>
    draw(`${place} ${stream}`, spec, shape, random.coordinatesOf(round, shard, stream));
  const drawnHere = (spec: InputSpec, shape: readonly number[], index: number): Tensor => {
    arrays.push(random.noiseOf(round, shard)(spec, index));
    tensors.push(tf.tensor(arrays.at(-1)!, [...shape]));
    return tensors.at(-1)!;
  };
  for (const { name, spec, stream } of large)
    inputs[name] = drawnThere(spec, [count, ...spec.shape], stream);
  for (const [index, { spec, shape }] of noise.entries())
    inputs[noiseName(index)] = draws(spec)
      ? drawnThere(spec, shape, streams.layers + index)
      : drawnHere(spec, shape, index);
  const packedHere = (bytes: Uint8Array): Tensor => {
    arrays.push(pack(bytes));
    tensors.push(tf.tensor1d(arrays.at(-1)!));
    return tensors.at(-1)!;
  };
  // Pixels travel as bytes, and become numbers on the device.
  const images = fields.flatMap(({ input: { name, spec }, bytes }) => {
    if (!('range' in spec)) return [];
    const packed = memory.isInUse() ? memory.packed(`${place} ${name}`, bytes) : packedHere(bytes);
    return { name, packed, table: pixelTable(spec), shape: [count, ...spec.shape] };
  });
  return {
    images,
    inputs: [...Object.values(inputs), ...images.map(({ packed }) => packed)],
    run(pixels: Readonly<Record<string, Tensor>>) {
      const normals = names
        .filter((name) => name in inputs)
        .map((name) => [name, normalsOf(inputs[name]!)] as const);
      return run({ weights, inputs: { ...inputs, ...pixels, ...Object.fromEntries(normals) } });
    },
  };
}

/** Reads back the normals that the device makes of these uniform numbers. */
export function normalsFromDevice(
  tf: Tf,
  { accelerator, noise }: Device,
  uniforms: Float32Array,
): Float32Array {
  const normals = tf.tidy(() => noise.normalsOf(tf.tensor1d(uniforms)));
  const [values] = accelerator.download([normals]);
  normals.dispose();
  return values!;
}
