/**
 * Sweeps and handwritten kernels (cuda/kernels.cu) on the memory of a backend's tensors: what a round
 * and a replica need beside their passes, to stay on the GPU.
 */
import {
  defineUpdate,
  moveStateSweep,
  normBlockLength,
  scaledBlock,
  sumOfLanes,
  sumSweep,
  type Sweep,
  type Tensor,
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
import { kernelsPtx } from './kernels.ptx.ts';
import { type Streams, threadsOfBlock } from './streams.ts';
import { constantsAt, countAt, parameterBytes, writeSweepPtx } from './sweep-ptx.ts';

/** Most elements that a block of threads copies into a tensor. */
const pieceLength = 8192;

interface Arguments {
  readonly factor?: number;
  readonly kind?: number;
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
    ...createSweeps(streams),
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
  const kernelNamed = streams.load(kernelsPtx);
  // struct Call. V8 may move a shorter buffer.
  const call = new Uint8Array(new ArrayBuffer(128), 0, 64);
  const pointers = new BigUint64Array(call.buffer, 0, 3);
  const factors = new Float64Array(call.buffer, 24, 1);
  const words = new Uint32Array(call.buffer, 32);
  return (
    name: string,
    flats: readonly DeviceFlat[],
    count: number,
    given: Arguments = {},
    blocks?: number,
  ): void => {
    if (count === 0) return;
    call.fill(0);
    flats.forEach((flat, index) => (pointers[index] = BigInt(flat.address)));
    factors[0] = given.factor ?? 0;
    words.set([count, given.kind ?? 0, ...(given.words ?? [])]);
    streams.launch(kernelNamed(name), blocks ?? Math.ceil(count / threadsOfBlock), call);
  };
}

/** Creates the operations that are sweeps. The driver compiles each at its first use. */
function createSweeps(streams: Streams): Pick<Gpu, 'add' | 'update' | 'moveState'> {
  const modules = new Map<Sweep, ReturnType<Streams['load']>>();
  const call = new Uint8Array(new ArrayBuffer(parameterBytes));
  const pointers = new BigUint64Array(call.buffer);
  const counts = new Uint32Array(call.buffer, countAt, 1);
  const constants = new Float32Array(call.buffer, constantsAt);
  function run(sweep: Sweep, flats: readonly DeviceFlat[], numbers: ArrayLike<number> = []): void {
    const count = (counts[0] = flats[0]!.length);
    if (count === 0) return;
    if (!modules.has(sweep)) modules.set(sweep, streams.load(writeSweepPtx(sweep)));
    flats.forEach((flat, index) => (pointers[index] = BigInt(flat.address)));
    constants.set(numbers);
    streams.launch(modules.get(sweep)!('sweep'), Math.ceil(count / threadsOfBlock), call);
  }
  return {
    add: (...flats) => run(sumSweep(2), flats),
    moveState: (...flats) => run(moveStateSweep(), flats),
    update(settings, flats) {
      const { sweep, numbers } = defineUpdate(settings, flats.length, { omitsOnes: false });
      run(sweep, flats, numbers);
    },
  };
}

/** Creates the operations on flats that are one launch each, and keep nothing between calls. */
function createArithmetic(
  launch: KernelTools['launch'],
): Pick<Gpu, 'round' | 'multiply' | 'lookUp' | 'drawRows'> {
  return {
    round(into, flat, { format, count }) {
      if (format === 'bf16') launch('roundToBfloat16', [into, flat], count);
      else
        launch('roundToBytes', [into, flat], Math.ceil(count / scaledBlock), {
          kind: Number(format === 'fp8'),
          words: [count],
        });
    },
    multiply: (flat, factor) => launch('multiply', [flat], flat.length, { factor }),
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
