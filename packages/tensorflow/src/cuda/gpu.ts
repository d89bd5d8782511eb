/**
 * Lockstep's handwritten kernels (cuda/kernels.cu) on the memory of a backend's tensors: what a round
 * and a replica need beside their passes, to stay on the GPU.
 */
import {
  normBlockLength,
  scaledBlock,
  sumOfLanes,
  type Tensor,
  type UpdateKernel,
} from '@lockstep/shared';
import {
  type AllocatedFlat,
  type DeviceFlat,
  type Gather,
  type Gpu,
  type Scatter,
  sliceOnDevice,
  type Staging,
} from '../backend/gpu.ts';
import { type Streams, threadsOfBlock } from './streams.ts';

/** The number of each optimizer's kernel in `enum Rule` of kernels.cu. */
export const updateKernels: Readonly<Record<UpdateKernel, number>> = {
  adam: 0,
  rmsprop: 1,
  rmspropWithMomentum: 2,
  descend: 3,
  descendWithMomentum: 4,
  descendWithNesterov: 5,
  adamax: 6,
  adadelta: 7,
};
/** Most elements that a block of threads copies into a tensor. */
const pieceLength = 8192;

interface Arguments {
  readonly factor?: number;
  readonly kind?: number;
  readonly numbers?: readonly number[];
  readonly words?: readonly number[];
}

/** `staging` makes a source of pinned memory. */
export function openGpu(
  streams: Streams,
  { flatOf, allocate }: Pick<Gpu, 'flatOf' | 'allocate'>,
  staging: () => Staging,
): Gpu {
  const launch = createLaunch(streams);
  const stagings = new Map<string, Staging>();
  const stagingFor = (purpose: string): Staging => {
    if (!stagings.has(purpose)) stagings.set(purpose, staging());
    return stagings.get(purpose)!;
  };
  const tools = { streams, launch, flatOf, allocate };
  return {
    flatOf,
    allocate,
    staging: stagingFor,
    upload: (to, from) => streams.upload(to.address, from),
    download: (into, from) => streams.download(into, from.address),
    downloaded: streams.downloaded,
    wait: streams.wait,
    pinForUploads: streams.pinForUploads,
    unpinUnused: streams.unpinUnused,
    ...createArithmetic(launch),
    squaredNorms: createSquaredNorms(tools, staging()),
    scatterTo: (tensors) => prepareScatter(tools, tensors),
    gatherInto: (rows, count, purpose) => prepareGather(tools, rows, count, stagingFor(purpose)),
  };
}

interface KernelTools {
  readonly streams: Streams;
  readonly launch: ReturnType<typeof createLaunch>;
  readonly flatOf: (tensor: Tensor) => DeviceFlat;
  readonly allocate: (length: number) => AllocatedFlat;
}

/**
 * Creates the function that launches a kernel for `count` items: with a thread for each, unless
 * `blocks` says otherwise.
 */
function createLaunch(streams: Streams) {
  // struct Call. V8 may move a shorter array.
  const call = new Uint8Array(new ArrayBuffer(104));
  const pointers = new BigUint64Array(call.buffer, 0, 5);
  const factors = new Float64Array(call.buffer, 40, 1);
  const words = new Uint32Array(call.buffer, 48);
  const numbers = new Float32Array(call.buffer, 56);
  return (
    name: string,
    flats: readonly (DeviceFlat | undefined)[],
    count: number,
    given: Arguments = {},
    blocks?: number,
  ): void => {
    if (count === 0) return;
    call.fill(0);
    flats.forEach((flat, index) => (pointers[index] = BigInt(flat?.address ?? 0)));
    factors[0] = given.factor ?? 0;
    words.set([count, given.kind ?? 0, ...(given.words ?? [])]);
    numbers.set(given.numbers ?? []);
    streams.launch(name, blocks ?? Math.ceil(count / threadsOfBlock), call);
  };
}

/** Creates the operations on flats that are one launch each, and keep nothing between calls. */
function createArithmetic(
  launch: KernelTools['launch'],
): Pick<Gpu, 'add' | 'round' | 'multiply' | 'update' | 'moveState' | 'lookUp' | 'drawRows'> {
  return {
    add: (sum, left, right) => launch('add', [sum, left, right], sum.length),
    round(into, flat, { format, count }) {
      if (format === 'bf16') launch('roundToBfloat16', [into, flat], count);
      else
        launch('roundToBytes', [into, flat], Math.ceil(count / scaledBlock), {
          kind: Number(format === 'fp8'),
          words: [count],
        });
    },
    multiply: (flat, factor) => launch('multiply', [flat], flat.length, { factor }),
    update({
      weights,
      gradient,
      slots,
      average,
      kernel,
      constants,
      limit = Infinity,
      averageShare = 0,
      keepsChange,
    }) {
      const all = Object.assign(Array<number>(12).fill(0), constants, {
        10: limit,
        11: averageShare,
      });
      const given = {
        kind: updateKernels[kernel],
        numbers: all,
        factor: Number(keepsChange),
      };
      launch('update', [weights, gradient, slots[0], slots[1], average], weights.length, given);
    },
    moveState: (state, moments, shares) =>
      launch('moveState', [state, moments, shares], state.length),
    lookUp: (into, bytes, table) => launch('lookUp', [into, bytes, table], into.length),
    drawRows(rows, distribution, length, { key, counter }) {
      const given = {
        kind: Number(distribution === 'normal'),
        words: [...key, ...counter, length],
      };
      launch('noise', [rows], (rows.length / length) * Math.ceil(length / 4), given);
    },
  };
}

/** The GPU sums eight lanes of each block, in float64, and the host sums those. */
function createSquaredNorms(
  { streams, launch, allocate }: KernelTools,
  staging: Staging,
): (flats: readonly DeviceFlat[]) => number[] {
  let lanes: AllocatedFlat | undefined;
  return (flats) => {
    const counts = flats.map(({ length }) => 8 * Math.ceil(length / normBlockLength));
    const total = counts.reduce((sum, count) => sum + count, 0);
    if (lanes === undefined || lanes.length < 2 * total) {
      const larger = allocate(2 * total);
      lanes?.tensor.dispose();
      lanes = larger;
    }
    let end = 0;
    for (const [index, flat] of flats.entries())
      launch(
        'squares',
        [sliceOnDevice(lanes, 2 * end, 2 * (end += counts[index]!)), flat],
        counts[index]!,
        { words: [flat.length] },
      );
    const memory = staging(2 * total);
    streams.download(memory, lanes.address);
    streams.wait();
    const sums = new Float64Array(memory.buffer, memory.byteOffset, total);
    let at = 0;
    return counts.map((count) => {
      let sum = 0;
      for (const last = at + count; at < last; at += 8) sum += sumOfLanes(sums, at);
      return sum;
    });
  };
}

function prepareScatter(
  { streams, launch, flatOf, allocate }: KernelTools,
  tensors: readonly Tensor[],
): Scatter {
  const pieces: bigint[] = [];
  let offset = 0;
  for (const { address, length } of tensors.map(flatOf)) {
    // struct Piece.
    for (let start = 0; start < length; start += pieceLength)
      pieces.push(
        BigInt(address + 4 * start),
        BigInt(offset + start) + (BigInt(Math.min(pieceLength, length - start)) << 32n),
      );
    offset += length;
  }
  const count = pieces.length / 2;
  const table = allocate(2 * pieces.length);
  const rows = BigUint64Array.from(pieces);
  streams.upload(table.address, rows);
  streams.wait();
  return {
    fill: (flat) => launch('scatter', [table, flat], count, {}, count),
    dispose: () => table.tensor.dispose(),
  };
}

/** To gather is to scatter the table: each row of the batch is a piece of it. */
function prepareGather(
  { streams, launch, allocate }: KernelTools,
  rows: DeviceFlat,
  count: number,
  staging: Staging,
): Gather {
  const rowLength = rows.length / count;
  const pieces = allocate(4 * count);
  return {
    fill(table, ids) {
      const { buffer, byteOffset } = staging(4 * count);
      const words = new Uint32Array(buffer, byteOffset, 4 * count);
      for (let row = 0; row < count; row += 1) {
        // struct Piece. An element of `words` keeps the low 32 bits of the address.
        const address = rows.address + 4 * row * rowLength;
        words[4 * row] = address;
        words[4 * row + 1] = address / 2 ** 32;
        words[4 * row + 2] = ids[row]! * rowLength;
        words[4 * row + 3] = rowLength;
      }
      streams.upload(pieces.address, words);
      launch('scatter', [pieces, table], count, {}, count);
    },
    dispose: () => pieces.tensor.dispose(),
  };
}
