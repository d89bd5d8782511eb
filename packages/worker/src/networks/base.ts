/**
 * A frozen base as a network without parameters: its weights are read once from its files, and stay
 * on the device.
 */
import {
  type BaseTensor,
  quantizationOf,
  readBaseWeights,
  readQuantized,
  readStoredRows,
  readValues,
  tensorsOfBase,
} from '@lockstep/models/core';
import {
  type Apply,
  type Base,
  type BaseSpec,
  closestNames,
  commandFor,
  elementCount,
  flatFromLittleEndian,
  largestWholeMatrix,
  LockstepError,
  type RunBase,
  type RunBases,
  system,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { dequantize, frozenTensor, keepsPacked, staysPacked, widen } from '@lockstep/tensorflow';
import { baseOperations, type FrozenWeight } from './base-operations.ts';
import type { Network, Weights } from './networks.ts';

/**
 * The most float32 numbers of bases on `wasm` and `jit`, whose memory has 4 GB and must hold more than
 * these.
 */
const maximumOnWasm = 2 ** 29;

type StandIn = (shape: readonly number[]) => Tensor;

type OnGpu = Parameters<typeof frozenTensor>[3];

export interface BaseOptions {
  /** Packed matrices with more numbers are multiplied in slices. */
  readonly largestWhole?: number | undefined;
  /** Makes a tensor of a shape. With it, stored values are not read. */
  readonly standIn?: StandIn | undefined;
  /** Makes a tensor on the GPU of `jit`, past the memory of `wasm`. */
  readonly onGpu?: OnGpu;
}

/**
 * Loads the bases of a run, whose files this machine has at their `path`. Throws `init-invalid` or
 * `backend-unavailable`.
 *
 * @example
 * const bases = await openBases(tf, run.bases, recipe.bases);
 * const networks = { ...(await buildNetworks(tf, recipe)), ...bases };
 */
export async function openBases(
  tf: Tf,
  bases: RunBases = {},
  specs: Readonly<Record<string, BaseSpec>> = {},
  options: BaseOptions = {},
): Promise<Record<string, Network>> {
  const opened: Record<string, Network> = {};
  for (const [name, base] of Object.entries(bases))
    opened[name] = await openBase(tf, name, base, specs[name] ?? {}, options);
  return opened;
}

async function openBase(
  tf: Tf,
  name: string,
  base: RunBase,
  spec: BaseSpec,
  { largestWhole = largestWholeMatrix, standIn, onGpu }: BaseOptions,
): Promise<Network> {
  const stored = await tensorsOfBase(
    base.files.map(({ path }) => path),
    spec.rename,
  );
  const count = stored.reduce((sum, { shape }) => sum + elementCount(shape), 0);
  const remedy = system.hasNativeBackends
    ? `Install TensorFlow with '${commandFor('lockstep-native')}', and use --backend tensorflow.`
    : 'Use a smaller model, or --backend tensorflow on a system for which TensorFlow has a library (docs/start/install.md).';
  if ((standIn ?? onGpu) === undefined && tf.getBackend() === 'wasm' && count > maximumOnWasm)
    throw new LockstepError(
      'backend-unavailable',
      `The base model '${name}' has ${count} parameters, and the backends jit and wasm hold at most ${maximumOnWasm}. ${remedy}`,
    );
  const loaded = spec.convert === undefined ? [] : await loadConverted(tf, onGpu, name, base, spec);
  // One at a time, so that no more than one weight is in memory twice.
  if (spec.convert === undefined)
    for (const each of stored)
      loaded.push(
        standIn === undefined
          ? await load(tf, each, spec.bits?.(each.name), onGpu)
          : { name: each.name, shape: each.shape, parts: [standIn(each.shape)] },
      );
  const frozen = loaded.flatMap(({ parts }) => parts);
  const positions = new Map(frozen.map((part, position) => [part, position]));
  const byName = new Map(loaded.map((each) => [each.name, each]));
  const shapes = Object.fromEntries(loaded.map((each) => [each.name, each.shape]));
  const find = (weights: Weights, weight: string): FrozenWeight => {
    const found = byName.get(weight);
    if (found !== undefined)
      return { ...found, parts: found.parts.map((part) => weights[positions.get(part)!]!) };
    const [near = loaded[0]?.name] = closestNames(weight, [...byName.keys()]);
    throw new Error(
      `the base model '${name}' has no weight '${weight}'. It has ${loaded.length} others, such as '${near}'`,
    );
  };
  return {
    frozen,
    manifest: { parameters: [], length: 0, topology: {} },
    drawsNoise: false,
    state: [],
    split: () => [],
    splitState: () => [],
    withWeights: (weights) =>
      ({
        ...baseOperations(tf, (weight) => find(weights, weight), largestWhole),
        shapes,
      }) satisfies Base as unknown as Apply,
    checkInputs: () => {},
    penalty: () => undefined,
    dispose: () => tf.dispose(frozen),
  };
}

async function load(
  tf: Tf,
  stored: BaseTensor,
  bits: 4 | 8 | undefined,
  onGpu: OnGpu,
): Promise<FrozenWeight> {
  const { name, dtype, shape } = stored;
  const ofRows = (values: Float32Array): Tensor =>
    frozenTensor(tf, values, [shape[0]!, values.length / shape[0]!]);
  const isQuantized = quantizationOf(stored, bits) !== undefined;
  if (isQuantized && keepsPacked(tf) && shape.length === 2) {
    const { codes, scales, offsets, ...layout } = await readQuantized(stored, bits);
    const parts = [
      new Float32Array(codes.buffer),
      scales,
      ...(layout.hasOffsets ? [offsets] : []),
    ].map(ofRows);
    return { name, shape, parts, unpack: (rows) => dequantize(tf, layout.bits, rows) };
  }
  if (isQuantized || !staysPacked(tf, dtype, shape))
    return { name, shape, parts: [frozenTensor(tf, await readValues(stored, bits), shape, onGpu)] };
  return {
    name,
    shape,
    parts: [ofRows(flatFromLittleEndian(await readStoredRows(stored)))],
    unpack: ([rows]) => widen(tf, rows!, dtype),
  };
}

async function loadConverted(
  tf: Tf,
  onGpu: OnGpu,
  ...base: Parameters<typeof readBaseWeights>
): Promise<FrozenWeight[]> {
  return Object.entries(await readBaseWeights(...base)).map(([name, { shape, values }]) => {
    // A copy, since a tensor takes its array away and weights may share one.
    return { name, shape, parts: [frozenTensor(tf, values.slice(), shape, onGpu)] };
  });
}
