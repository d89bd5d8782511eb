/**
 * Runs sweeps where there is no machine code. It writes a module of WebAssembly for each, which works
 * on copies of the arrays, block by block. Instructions have the names of the specification.
 */
import { compileKernels, instantiateOver, wholeLanes } from './module.ts';
import type { Sweep } from './sweep.ts';
import { blockBytes, blockLength, restStart, scratch } from './workspace.ts';

const functions = new Map<Sweep, (bytes: number) => void>();

/** The address of an array's block. The constants lie at address 0. */
const blockOf = (array: number): number => restStart + array * blockBytes;

export function runInWasm(
  sweep: Sweep,
  flats: readonly Float32Array[],
  constants: Float32Array,
  start: number,
  end: number,
): void {
  const { memory, buffer } = scratch();
  if (!functions.has(sweep)) {
    const exports = instantiateOver(compileKernels(writeModule(sweep)), memory);
    functions.set(sweep, (exports as { run(bytes: number): void }).run);
  }
  const arraysOf = (op: 'load' | 'store'): number[] =>
    sweep.steps.flatMap((step) => (step.op === op ? [step.index] : []));
  const [loaded, stored] = [arraysOf('load'), arraysOf('store')];
  const floats = new Float32Array(buffer);
  floats.set(constants);
  for (let from = start; from < end; from += blockLength) {
    const count = Math.min(blockLength, end - from);
    for (const array of loaded)
      floats.set(flats[array]!.subarray(from, from + count), blockOf(array) / 4);
    // What is computed beyond the end of a copy is never read.
    functions.get(sweep)!(4 * wholeLanes(count));
    for (const array of stored)
      flats[array]!.set(new Float32Array(buffer, blockOf(array), count), from);
  }
}

type Bytes = readonly number[];

/** A number that is not negative, in LEB128. */
const unsigned = (value: number): Bytes =>
  value < 128 ? [value] : [0x80 | (value % 128), ...unsigned(Math.floor(value / 128))];
const sized = (bytes: Bytes): Bytes => [...unsigned(bytes.length), ...bytes];
const text = (name: string): Bytes => sized([...new TextEncoder().encode(name)]);

const vectorOpcodes = {
  load: 0x00,
  load32Splat: 0x09,
  store: 0x0b,
  shuffle: 0x0d,
  splat: 0x13,
  ne: 0x42,
  lt: 0x43,
  and: 0x4e,
  bitselect: 0x52,
  anyTrue: 0x53,
  demote: 0x5e,
  promote: 0x5f,
  abs: 0xe0,
  sqrt: 0xe3,
  add: 0xe4,
  subtract: 0xe5,
  multiply: 0xe6,
  divide: 0xe7,
  sqrt64: 0xef,
  multiply64: 0xf2,
  divide64: 0xf3,
} as const;
const [loop, when, otherwise, end, branchIf] = [0x03, 0x04, 0x05, 0x0b, 0x0d];
const [localGet, localSet, localTee, i32Const, f32Const] = [0x20, 0x21, 0x22, 0x41, 0x43];
const [i32Add, i32LtU, i32, v128, noResult] = [0x6a, 0x49, 0x7f, 0x7b, 0x40];

/** The locals: the bytes of a block, those that are done, and then the result of each step. */
const [length, position, firstResult] = [0, 1, 2];

const vector = (name: keyof typeof vectorOpcodes, ...operands: Bytes[]): Bytes => [
  ...operands.flat(),
  0xfd,
  ...unsigned(vectorOpcodes[name]),
];
const splat = (value: number): Bytes =>
  vector('splat', [f32Const, ...new Uint8Array(Float32Array.of(value).buffer)]);
const access = (name: 'load' | 'store', array: number, value: Bytes = []): Bytes => [
  ...vector(name, [localGet, position], value),
  2,
  ...unsigned(blockOf(array)),
];

/** Takes two of the four halves of two vectors. */
const halves = (a: Bytes, b: Bytes, chosen: readonly number[]): Bytes => [
  ...vector('shuffle', a, b),
  ...chosen.flatMap((half) => Array.from({ length: 8 }, (_, byte) => 8 * half + byte)),
];

function inFloat64(op: 'multiply' | 'divide' | 'sqrt', operands: readonly Bytes[]): Bytes {
  const ofLowHalves = (vectors: readonly Bytes[]): Bytes =>
    vector('demote', vector(`${op}64`, ...vectors.map((each) => vector('promote', each))));
  const swapped = operands.map((each) => halves(each, each, [1, 0]));
  return halves(ofLowHalves(operands), ofLowHalves(swapped), [0, 2]);
}

/** Writes the steps, given the first guard that has found a tiny number. */
function writeSteps({ steps }: Sweep, found: number): Bytes {
  return steps.flatMap((step, at) => {
    const from = step.from.map((each) => [localGet, ...unsigned(firstResult + each)]);
    const keep = (value: Bytes): Bytes => [...value, localSet, ...unsigned(firstResult + at)];
    switch (step.op) {
      case 'store':
        return access('store', step.index, from[0]);
      case 'load':
        return keep(access('load', step.index));
      case 'constant':
        return keep([...vector('load32Splat', [i32Const, 0]), 2, ...unsigned(4 * step.index)]);
      case 'ifLess':
        return keep(vector('bitselect', ...from.slice(2), vector('lt', ...from.slice(0, 2))));
      case 'add':
      case 'subtract':
        return keep(vector(step.op, ...from));
      default:
        return keep(step.guard >= found ? inFloat64(step.op, from) : vector(step.op, ...from));
    }
  });
}

function writeGuarded(sweep: Sweep, first = 0): Bytes {
  const guard = sweep.guards[first];
  if (guard === undefined) return writeSteps(sweep, first);
  const numbers = access('load', guard.array);
  const isSmall = vector('lt', vector('abs', numbers), splat(guard.below));
  const hasTiny = vector('anyTrue', vector('and', isSmall, vector('ne', numbers, splat(0))));
  const [ifTiny, ifNot] = [writeSteps(sweep, first), writeGuarded(sweep, first + 1)];
  return [hasTiny, when, noResult, ifTiny, otherwise, ifNot, end].flat();
}

/** A module that imports `env.memory`, and exports the one function `run`. */
function writeModule(sweep: Sweep): Uint8Array {
  const locals = [2, 1, i32, ...unsigned(sweep.steps.length), v128];
  const advance = [localGet, position, i32Const, 16, i32Add, localTee, position];
  const repeat = [localGet, length, i32LtU, branchIf, 0];
  const body = [locals, loop, noResult, writeGuarded(sweep), advance, repeat, end, end].flat();
  const section = (id: number, entry: Bytes): Bytes => [id, ...sized([1, ...entry])];
  const header = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const types = section(1, [0x60, 1, i32, 0]);
  const imports = section(2, [...text('env'), ...text('memory'), 2, 0, 0]);
  const exports = section(7, [...text('run'), 0, 0]);
  return Uint8Array.from(
    [header, types, imports, section(3, [0]), exports, section(10, sized(body))].flat(),
  );
}
