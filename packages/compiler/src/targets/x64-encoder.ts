/** Encodes instructions of x86-64. They have the names of Intel's manual, and its order of operands. */
import type { Code } from './code.ts';

export const [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi] = [0, 1, 2, 3, 4, 5, 6, 7];

/** A register, or memory: at a register plus bytes (plus 4 times each lane of `index`), or a constant. */
export type Operand =
  | number
  | { readonly base: number; readonly bytes: number; readonly index?: number }
  | { readonly constant: readonly number[] };

/** Instructions on general registers: their opcode, and for some the digit that takes a register's place. */
const scalarOpcodes = {
  load: { opcode: [0x8b] },
  store: { opcode: [0x89] },
  movsxd: { opcode: [0x63] },
  lea: { opcode: [0x8d] },
  add: { opcode: [0x03] },
  cmp: { opcode: [0x3b] },
  xadd: { opcode: [0x0f, 0xc1] },
  imul: { opcode: [0x69] },
  movImmediate: { opcode: [0xc7], digit: 0 },
  addImmediate: { opcode: [0x81], digit: 0 },
  cmpImmediate: { opcode: [0x81], digit: 7 },
  testImmediate: { opcode: [0xf7], digit: 0 },
  inc: { opcode: [0xff], digit: 0 },
  dec: { opcode: [0xff], digit: 1 },
  call: { opcode: [0xff], digit: 2 },
  jmp: { opcode: [0xff], digit: 4 },
  prefetcht0: { opcode: [0x0f, 0x18], digit: 1 },
  ldmxcsr: { opcode: [0x0f, 0xae], digit: 2 },
  stmxcsr: { opcode: [0x0f, 0xae], digit: 3 },
} as const;

const plainOpcodes = {
  ret: [0xc3],
  pause: [0xf3, 0x90],
  lock: [0xf0],
  cpuid: [0x0f, 0xa2],
  xgetbv: [0x0f, 0x01, 0xd0],
  vzeroupper: [0xc5, 0xf8, 0x77],
} as const;

const conditions = { b: 2, ae: 3, e: 4, ne: 5, l: 12 } as const;

/** Vector instructions: the opcode's map, its prefix (none, 66, F3), and the opcode. */
const vectorOpcodes = {
  vmovups: [1, 0, 0x10],
  vmovupsStore: [1, 0, 0x11],
  vmovss: [1, 2, 0x10],
  vmovssStore: [1, 2, 0x11],
  vbroadcastss: [2, 1, 0x18],
  vaddps: [1, 0, 0x58],
  vsubps: [1, 0, 0x5c],
  vmulps: [1, 0, 0x59],
  vdivps: [1, 0, 0x5e],
  vsqrtps: [1, 0, 0x51],
  vfmadd213ps: [2, 1, 0xa8],
  vfmadd231ps: [2, 1, 0xb8],
  vroundps: [3, 1, 0x08],
  vcvttps2dq: [1, 2, 0x5b],
  vcvtdq2ps: [1, 0, 0x5b],
  vpand: [1, 1, 0xdb],
  vpxor: [1, 1, 0xef],
  vpaddd: [1, 1, 0xfe],
  vpmulld: [2, 1, 0x40],
  /** The first operand is 6 for a shift to the left, and 2 for one to the right. */
  vpshift: [1, 1, 0x72],
  vcmpps: [1, 0, 0xc2],
  vunpcklps: [1, 0, 0x14],
  vunpckhps: [1, 0, 0x15],
  vshufps: [1, 0, 0xc6],
  // AVX2 alone.
  vperm2f128: [3, 1, 0x06],
  vblendvps: [3, 1, 0x4a],
  vmaskmovps: [2, 1, 0x2c],
  vmaskmovpsStore: [2, 1, 0x2e],
  vinsertps: [3, 1, 0x21],
  vextractps: [3, 1, 0x17],
  vinsertf128: [3, 1, 0x18],
  vextractf128: [3, 1, 0x19],
  vpcmpgtd: [1, 1, 0x66],
  vmovmskps: [1, 0, 0x50],
  vcvtps2pd: [1, 0, 0x5a],
  vcvtpd2ps: [1, 1, 0x5a],
  vaddpd: [1, 1, 0x58],
  vmulpd: [1, 1, 0x59],
  vdivpd: [1, 1, 0x5e],
  vsqrtpd: [1, 1, 0x51],
  // AVX-512 alone.
  vshuff32x4: [3, 1, 0x23],
  vblendmps: [2, 1, 0x65],
  vgatherdps: [2, 1, 0x92],
  vscatterdps: [2, 1, 0xa2],
  kmovw: [1, 0, 0x90],
} as const;

export type VectorName = keyof typeof vectorOpcodes;

const readingOneElement: ReadonlySet<VectorName> = new Set([
  'vmovss',
  'vmovssStore',
  'vbroadcastss',
  'vgatherdps',
  'vscatterdps',
]);

export interface VectorOptions {
  readonly immediate?: number;
  /** AVX-512: the register that says which lanes take part, and whether the others become zero. */
  readonly mask?: number;
  readonly zeroes?: boolean;
  /** AVX-512: the operand in memory is one element, for all lanes. */
  readonly broadcasts?: boolean;
}

export type X64Encoder = ReturnType<typeof createX64Encoder>;

export function createX64Encoder(code: Code) {
  const { byte, word, position } = code;
  const baseOf = (operand: Operand): number =>
    typeof operand === 'number' ? operand : 'base' in operand ? operand.base : 0;
  const indexOf = (operand: Operand): number | undefined =>
    typeof operand === 'object' && 'index' in operand ? operand.index : undefined;

  /** The bytes ModRM, SIB and displacement. A displacement of one byte counts in `unit`s. */
  function operands(register: number, operand: Operand, unit: number, bytesAfter: number): void {
    const field = (register & 7) << 3;
    if (typeof operand === 'number') return byte(0xc0 | field | (operand & 7));
    if ('constant' in operand) {
      byte(field | 5);
      const at = position();
      code.constant(operand.constant, (place) => code.patch(at, place - (at + 4 + bytesAfter)));
      return word(0);
    }
    const { base, bytes, index } = operand;
    if (bytes !== (bytes | 0)) throw new Error(`a displacement of ${bytes} bytes has over 32 bits`);
    const isShort = bytes % unit === 0 && Math.abs(bytes / unit) < 128;
    const hasSib = index !== undefined || (base & 7) === rsp;
    byte((isShort ? 0x40 : 0x80) | field | (hasSib ? 4 : base & 7));
    if (hasSib) byte((index === undefined ? 0x20 : 0x80 | ((index & 7) << 3)) | (base & 7));
    if (isShort) byte(bytes / unit);
    else word(bytes);
  }

  /** `register` is ignored by instructions that have a digit. */
  function scalar(
    name: keyof typeof scalarOpcodes,
    bits: 32 | 64,
    register: number,
    operand: Operand,
    immediate?: number,
  ): void {
    const entry = scalarOpcodes[name];
    const field = 'digit' in entry ? entry.digit : register;
    const extension = (bits === 64 ? 8 : 0) | ((field >> 3) << 2) | (baseOf(operand) >> 3);
    if (extension !== 0) byte(0x40 | extension);
    entry.opcode.forEach(byte);
    operands(field, operand, 1, immediate === undefined ? 0 : 4);
    if (immediate !== undefined) word(immediate);
  }

  /** Vectors of 512 bits have the prefix EVEX, and others VEX. `second` is 0 if there is none. */
  function vector(
    name: VectorName,
    bits: 128 | 256 | 512,
    first: number,
    second: number,
    operand: Operand,
    { immediate, mask = 0, zeroes = false, broadcasts = false }: VectorOptions = {},
  ): void {
    const [map, prefix, opcode] = vectorOpcodes[name];
    const [base, index] = [baseOf(operand), indexOf(operand)];
    // The high bits of register numbers are stored inverted.
    const unless = (value: number, bit: number): number => (value === 0 ? bit : 0);
    const extended = typeof operand === 'number' ? operand & 16 : (index ?? 0) & 8;
    const high = unless(first & 8, 0x80) | unless(extended, 0x40) | unless(base & 8, 0x20) | map;
    const middle = ((~second & 15) << 3) | prefix;
    byte(bits === 512 ? 0x62 : 0xc4);
    byte(bits === 512 ? high | unless(first & 16, 0x10) : high);
    byte(bits === 128 ? middle : middle | 4);
    const flags = (zeroes ? 0x80 : 0) | (broadcasts ? 0x10 : 0) | mask;
    if (bits === 512) byte(0x40 | flags | unless((index ?? second) & 16, 8));
    byte(opcode);
    const unit = bits < 512 ? 1 : broadcasts || readingOneElement.has(name) ? 4 : 64;
    operands(first, operand, unit, immediate === undefined ? 0 : 1);
    if (immediate !== undefined) byte(immediate);
  }

  /** Jumps to an earlier position, or else to where the returned function is called. */
  function jump(condition: keyof typeof conditions | 'always', to?: number): () => void {
    (condition === 'always' ? [0xe9] : [0x0f, 0x80 | conditions[condition]]).forEach(byte);
    const end = position() + 4;
    word(to === undefined ? 0 : to - end);
    return () => code.patch(end - 4, position() - end);
  }

  return {
    scalar,
    vector,
    jump,
    plain: (name: keyof typeof plainOpcodes) => plainOpcodes[name].forEach(byte),
  };
}
