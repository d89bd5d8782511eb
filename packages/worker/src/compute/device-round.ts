/**
 * A round on a GPU: the inputs of a worker's shards go up together, and calls compute their
 * gradients and add them in the tree of `tree.ts`.
 */
import {
  foldTree,
  free,
  type InputSpec,
  pixelTable,
  type Rounded,
  streams,
  type Tensor,
} from '@lockstep/shared';
import type { Accelerator, BackwardPass, CallResults, Terms, Uncut } from '@lockstep/tensorflow';
import type { ComputeContext } from './compute-context.ts';
import type { Device } from './device.ts';
import { pack } from './input-memory.ts';
import { noiseName } from './phase-pass.ts';
import { createDataRows } from './rows.ts';
import { createInputTensors, type FieldBytes, type Rows } from './tensors.ts';
import type { ShardsToSum } from './gradient-job.ts';

/** The sums of a round, and for each shard its loss, followed by the metrics of these names. */
export type RoundResults = CallResults & { readonly metrics: readonly string[] };

export interface DeviceRound {
  /** The weights, and the inputs of all shards, on the device once `Device.memory` has waited. */
  readonly inputs: readonly Tensor[];
  /** Whether the gradients and the pixels of all shards may wait in the GPU's memory together. */
  readonly isSmall: boolean;
  /** Computes the round, call by call. */
  readonly makeCalls: () => Promise<RoundResults>;
  /** Computes one shard up to the first bucket of its gradient, if its phase can be cut. */
  readonly beginBackward: (shard: number) => BackwardPass | Uncut;
  /** Disposes the inputs, and the results of `makeCalls`. */
  readonly close: () => void;
}

/** Has the GPU gather and draw the inputs of a round. */
export function openRound(device: Device, context: ComputeContext, all: ShardsToSum): DeviceRound {
  const { accelerator } = device;
  const { tf } = context.backend;
  const { shards, nodes, sizes, rounded, shardDone } = all;
  /** Tensors that outlive a `tf.tidy`, and arrays that they were made of. */
  const tensors = [] as Tensor[];
  const arrays = [] as Float32Array[];
  const kept = <Made extends Tensor>(tensor: Made): Made => (tensors.push(tensor), tensor);
  const close = (): void => {
    for (const tensor of tensors) tensor.dispose();
    arrays.forEach(free);
  };
  try {
    const prepared = new Map(
      shards.map((shard, index) => {
        const place = `${all.phase} ${index}`;
        return [shard, prepareShard(device, context, all, { shard, place, tensors, arrays })];
      }),
    );
    const weights = Object.values(all.weights).flat();
    const inputs = [...weights, ...[...prepared.values()].flatMap((each) => each.inputs)];
    accelerator.upload(inputs);
    const makeCalls: DeviceRound['makeCalls'] = async () => {
      const pixelsOf = createPixels(accelerator, prepared, kept);
      const { added, settled } = createLateSums(accelerator, rounded, kept);
      const sums = [] as Tensor[];
      const scalars = [] as Tensor[];
      let names: string[] = [];
      const ofShard = (shard: number): Terms => {
        const pixels = pixelsOf(shard);
        const { run, withPixels } = prepared.get(shard)!;
        const { gradient, loss, metrics } = tf.tidy(() => ({ ...run(withPixels(pixels)) }));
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
    const beginBackward: DeviceRound['beginBackward'] = (shard) => {
      const { inBuckets, withPixels } = prepared.get(shard)!;
      const pixels = createPixels(accelerator, prepared, kept)(shard);
      const given = withPixels(pixels);
      // Not those that are the GPU's own memory for inputs.
      tensors.push(...Object.values(given.inputs).filter((tensor) => !inputs.includes(tensor)));
      return inBuckets(given);
    };
    return { inputs, isSmall, makeCalls, beginBackward, close };
  } catch (error) {
    close();
    throw error;
  }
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

interface ShardPlace {
  readonly shard: number;
  /** Names the GPU's memory for the shard's inputs. */
  readonly place: string;
  /** Inputs that are still on the host are added to these. */
  readonly tensors: Tensor[];
  readonly arrays: Float32Array[];
}

/** Makes a shard's inputs. `withPixels` completes them, for `run` or `inBuckets`. */
function prepareShard(
  { memory, noise: { names, normalsOf, draws, draw } }: Device,
  { backend: { tf }, recipe, evaluator }: ComputeContext,
  { phase, round, sizes, weights, fieldsOf, random }: ShardsToSum,
  { shard, place, tensors, arrays }: ShardPlace,
) {
  const count = sizes[shard]!;
  const fields = fieldsOf(shard);
  const wanted = recipe.phases[phase]!.inputs;
  const rowsOf = (declared: Rows, some: readonly FieldBytes[]): Rows => ({
    ...declared,
    ...createDataRows()(some),
  });
  const { noise, run, inBuckets } = evaluator.compiledFor(phase, count, weights, () =>
    rowsOf(random.take(round, shard, wanted), fields),
  );
  const large = random.declared.filter(({ name, spec }) => wanted.includes(name) && draws(spec));
  const small = wanted.filter((name) => !large.some((each) => each.name === name));
  const declared = random.take(round, shard, small);
  const numbers = fields.filter(({ input }) => !('range' in input.spec));
  const inputs = createInputTensors(tf, recipe)(rowsOf(declared, numbers), count);
  tensors.push(...Object.values(inputs));
  arrays.push(...Object.values(declared));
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
  const images = fields.flatMap((field) => {
    const { name, spec } = field.input;
    if (!('range' in spec)) return [];
    const packed =
      memory.gpu() === undefined
        ? packedHere(field.bytes)
        : memory.packed(`${place} ${name}`, field);
    return { name, packed, table: pixelTable(spec), shape: [count, ...spec.shape] };
  });
  return {
    images,
    inputs: [...Object.values(inputs), ...images.map(({ packed }) => packed)],
    run,
    inBuckets,
    withPixels(pixels: Readonly<Record<string, Tensor>>) {
      const normals = names
        .filter((name) => name in inputs)
        .map((name) => [name, normalsOf(inputs[name]!)] as const);
      return { weights, inputs: { ...inputs, ...pixels, ...Object.fromEntries(normals) } };
    },
  };
}
