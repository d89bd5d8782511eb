/**
 * Writes one WebAssembly function in the binary format. Instructions are nested as in the folded
 * text format: `set(sum, i32.add(get(sum), i32.constant(4)))`. Pure.
 * https://webassembly.github.io/spec/core/binary
 */

/** Bytes, nested in any way. */
export type Code = number | readonly Code[];
/** The index of a parameter or of a local variable. */
export type Local = number;
/** How many of a vector's four floats are loaded or stored. */
export type Lanes = 1 | 2 | 4;

const types = { i32: 0x7f, v128: 0x7b, none: 0x40, function: 0x60 } as const;
const end = 0x0b;

/** Integers are encoded in LEB128: seven bits in each byte, the lowest first. */
const unsigned = (value: number): Code =>
  value < 128 ? value : [(value & 127) | 128, unsigned(value >>> 7)];
const signed = (value: number): Code =>
  value >= -64 && value < 64 ? value & 127 : [(value & 127) | 128, signed(value >> 7)];
const simd = (opcode: number): Code => [0xfd, unsigned(opcode)];
/** The argument of a load or store: no promise of alignment, and a constant offset. */
const at = (offsetBytes: number): Code => [0, unsigned(offsetBytes)];

export const get = (local: Local): Code => [0x20, unsigned(local)];
export const set = (local: Local, value: Code): Code => [value, 0x21, unsigned(local)];

/** `do { body } while (condition)`. */
export function doWhile(body: Code, condition: Code): Code {
  const [block, loop, branchIf] = [0x02, 0x03, 0x0d];
  return [block, types.none, loop, types.none, body, condition, branchIf, 0, end, end];
}

/** `if (condition) break`, directly in the body of a `doWhile`. */
export const breakIf = (condition: Code): Code => [condition, 0x0d, 1];

export const i32 = {
  constant: (value: number): Code => [0x41, signed(value | 0)],
  add: (left: Code, right: Code): Code => [left, right, 0x6a],
  multiply: (left: Code, right: Code): Code => [left, right, 0x6c],
  equal: (left: Code, right: Code): Code => [left, right, 0x46],
};

const loads = { 4: simd(0x00), 2: simd(0x5d), 1: simd(0x5c) };
const stores = { 4: simd(0x0b), 2: simd(0x5b), 1: simd(0x5a) };

export const f32x4 = {
  zeros: [simd(0x0c), Array<number>(16).fill(0)] as Code,
  add: (left: Code, right: Code): Code => [left, right, simd(0xe4)],
  multiply: (left: Code, right: Code): Code => [left, right, simd(0xe6)],
  /** Loads the first lanes. The others are zero. */
  load: (lanes: Lanes, pointer: Local, offsetBytes: number): Code => [
    get(pointer),
    loads[lanes],
    at(offsetBytes),
  ],
  /** Loads one float into all lanes. */
  loadSplat: (pointer: Local, offsetBytes: number): Code => [
    get(pointer),
    simd(0x09),
    at(offsetBytes),
  ],
  store(lanes: Lanes, pointer: Local, offsetBytes: number, value: Code): Code {
    const firstLane = lanes === 4 ? [] : 0;
    return [get(pointer), value, stores[lanes], at(offsetBytes), firstLane];
  },
};

/** Declares a further local variable. */
export type Declare = (type: 'i32' | 'v128') => Local;

/**
 * Returns a module that imports `env.memory`, and exports the function `run`. Its parameters are
 * integers, and it returns nothing.
 */
export function assemble(
  parameterCount: number,
  write: (parameters: readonly Local[], declare: Declare) => Code,
): Uint8Array {
  const parameters = Array.from({ length: parameterCount }, (_, index) => index);
  const locals: Code[] = [];
  const body = write(parameters, (type) => parameterCount + locals.push([1, types[type]]) - 1);
  const magicAndVersion = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const signature = [types.function, list(parameters.map(() => types.i32)), list([])];
  const memoryOfAnySize = [0x02, 0, 0];
  const firstFunction = [0x00, 0];
  return Uint8Array.from(
    flatten([
      magicAndVersion,
      section('type', signature),
      section('import', [text('env'), text('memory'), memoryOfAnySize]),
      section('function', 0),
      section('export', [text('run'), firstFunction]),
      section('code', sized([list(locals), body, end])),
    ]),
  );
}

const sectionIds = { type: 1, import: 2, function: 3, export: 7, code: 10 } as const;

const list = (items: readonly Code[]): Code => [unsigned(items.length), items];
const sized = (code: Code): Code => list(flatten(code));
const text = (name: string): Code => list([...new TextEncoder().encode(name)]);
/** A section with one entry. */
const section = (kind: keyof typeof sectionIds, entry: Code): Code => [
  sectionIds[kind],
  sized(list([entry])),
];

function flatten(code: Code, bytes: number[] = []): number[] {
  if (typeof code === 'number') bytes.push(code);
  else for (const part of code) flatten(part, bytes);
  return bytes;
}
