/** The instructions of a kernel in AVX2 with FMA, and in AVX-512. Each needs one register for itself, the last. */
import type { Access, Instruction } from '../ir/kernel.ts';
import { fractionBits } from '../graph/primitives.ts';
import { range } from '../graph/shape.ts';
import type { Operand, VectorName, VectorOptions, X64Encoder } from './x64-encoder.ts';

/** The memory at one lane of an access. */
export type AddressOf = (access: Access, lane?: number) => Extract<Operand, { base: number }>;

/** What the two instruction sets do in different ways. */
interface Variant {
  readonly bits: 256 | 512;
  /** The instruction for `unzipFours`, and its immediate for each half. */
  readonly unzip: { readonly name: VectorName; readonly immediates: readonly [number, number] };
  /** For an access that is no whole vector and no broadcast. */
  loadSome(to: number, access: Access): void;
  storeSome(from: number, access: Access): void;
  select(to: number, predicate: number, from: readonly number[]): void;
}

type CreateVariant = (encoder: X64Encoder, addressOf: AddressOf) => Variant;

export const avx512: CreateVariant = ({ vector }, addressOf) => {
  const [spare, mask] = [31, 1];
  function setMask({ count }: Access): void {
    vector('kmovw', 128, mask, 0, { constant: [2 ** count - 1] });
  }
  function scattered(access: Access): Operand {
    vector('vmovups', 512, spare, 0, { constant: range(16).map((lane) => lane * access.stride) });
    return { ...addressOf(access), index: spare };
  }
  return {
    bits: 512,
    unzip: { name: 'vshuff32x4', immediates: [0x88, 0xdd] },
    loadSome(to, access) {
      setMask(access);
      if (access.stride === 1)
        return vector('vmovups', 512, to, 0, addressOf(access), { mask, zeroes: true });
      // A gather keeps the other lanes, and would wait for them.
      vector('vpxor', 512, to, to, to);
      vector('vgatherdps', 512, to, 0, scattered(access), { mask });
    },
    storeSome(from, access) {
      if (access.count === 1) return vector('vmovssStore', 512, from, 0, addressOf(access));
      setMask(access);
      if (access.stride === 1) vector('vmovupsStore', 512, from, 0, addressOf(access), { mask });
      else vector('vscatterdps', 512, from, 0, scattered(access), { mask });
    },
    select(to, predicate, [a, b, then, otherwise]) {
      vector('vcmpps', 512, mask, a!, b!, { immediate: predicate });
      vector('vblendmps', 512, to, otherwise!, then!, { mask });
    },
  };
};

/** Scattered lanes are moved one by one: the gather of AVX2 is no faster, and on many processors far slower. */
export const avx2: CreateVariant = ({ vector }, addressOf) => {
  const spare = 15;
  function maskFor({ count }: Access): number {
    vector('vmovups', 256, spare, 0, { constant: range(8).map((lane) => (lane < count ? -1 : 0)) });
    return spare;
  }
  return {
    bits: 256,
    unzip: { name: 'vperm2f128', immediates: [0x20, 0x31] },
    loadSome(to, access) {
      if (access.stride === 1)
        return vector('vmaskmovps', 256, to, maskFor(access), addressOf(access));
      for (const lane of range(access.count)) {
        const [half, address] = [lane < 4 ? to : spare, addressOf(access, lane)];
        if (lane % 4 === 0) vector('vmovss', 128, half, 0, address);
        else vector('vinsertps', 128, half, half, address, { immediate: (lane % 4) << 4 });
      }
      if (access.count > 4) vector('vinsertf128', 256, to, to, spare, { immediate: 1 });
    },
    storeSome(from, access) {
      if (access.stride === 1 && access.count > 2)
        return vector('vmaskmovpsStore', 256, from, maskFor(access), addressOf(access));
      if (access.count > 4) vector('vextractf128', 256, from, 0, spare, { immediate: 1 });
      for (const lane of range(access.count))
        vector('vextractps', 128, lane < 4 ? from : spare, 0, addressOf(access, lane), {
          immediate: lane % 4,
        });
    },
    select(to, predicate, [a, b, then, otherwise]) {
      vector('vcmpps', 256, spare, a!, b!, { immediate: predicate });
      vector('vblendvps', 256, to, otherwise!, then!, { immediate: spare << 4 });
    },
  };
};

const binary = {
  add: 'vaddps',
  subtract: 'vsubps',
  multiply: 'vmulps',
  divide: 'vdivps',
  and: 'vpand',
  xor: 'vpxor',
  addInts: 'vpaddd',
  multiplyInts: 'vpmulld',
} as const;

/** The immediates of `vroundps` name the direction, and suppress its exception. */
const unary: Readonly<Record<string, readonly [VectorName, VectorOptions?]>> = {
  sqrt: ['vsqrtps'],
  floor: ['vroundps', { immediate: 9 }],
  round: ['vroundps', { immediate: 8 }],
  toInt: ['vcvttps2dq'],
  toFloat: ['vcvtdq2ps'],
};

/** The predicates that are false for a NaN. */
const predicates = { ifEqual: 0, ifLess: 0x11, ifAtMost: 0x12 } as const;

export function createVectorWriter(
  encoder: X64Encoder,
  addressOf: AddressOf,
  createVariant: CreateVariant,
): (instruction: Instruction) => void {
  const { bits, unzip, loadSome, storeSome, select } = createVariant(encoder, addressOf);
  const write = (
    name: VectorName,
    first: number,
    second: number,
    third: Operand,
    options?: VectorOptions,
  ): void => encoder.vector(name, bits, first, second, third, options);
  const isWhole = ({ stride, count }: Access): boolean => stride === 1 && count === bits / 32;

  function multiplyAdd(to: number, a: number, b: number, c: number): void {
    if (to !== c && (to === a || to === b)) return write('vfmadd213ps', to, to === a ? b : a, c);
    if (to !== c) write('vmovups', to, 0, c);
    write('vfmadd231ps', to, a, b);
  }

  return (instruction) => {
    const [a, b, c] = instruction.from as [number, number, number];
    if (instruction.op === 'prefetch')
      return encoder.scalar('prefetcht0', 32, 0, addressOf(instruction.access));
    if (instruction.op === 'store') {
      const { access } = instruction;
      return isWhole(access)
        ? write('vmovupsStore', a, 0, addressOf(access))
        : storeSome(a, access);
    }
    const { to } = instruction;
    switch (instruction.op) {
      case 'word':
        if (instruction.word === 0) return write('vpxor', to, to, to);
        return write('vbroadcastss', to, 0, { constant: [instruction.word] });
      case 'load': {
        const { access } = instruction;
        if (access.stride === 0) return write('vbroadcastss', to, 0, addressOf(access));
        return isWhole(access) ? write('vmovups', to, 0, addressOf(access)) : loadSome(to, access);
      }
      case 'fmaFromMemory': {
        const { access } = instruction;
        return write('vfmadd231ps', to, a, addressOf(access), { broadcasts: access.stride === 0 });
      }
      case 'fma':
        return multiplyAdd(to, a, b, c);
      case 'ifEqual':
      case 'ifLess':
      case 'ifAtMost':
        return select(to, predicates[instruction.op], instruction.from);
      case 'zipLanes':
        return write(instruction.half === 0 ? 'vunpcklps' : 'vunpckhps', to, a, b);
      case 'zipPairs':
        return write('vshufps', to, a, b, { immediate: [0x44, 0xee][instruction.half]! });
      case 'unzipFours':
        return write(unzip.name, to, a, b, { immediate: unzip.immediates[instruction.half] });
      case 'toExponent':
      case 'fromExponent':
        return write('vpshift', instruction.op === 'toExponent' ? 6 : 2, to, a, {
          immediate: fractionBits,
        });
      default: {
        const [name, options] = unary[instruction.op] ?? [];
        if (name !== undefined) return write(name, to, 0, a, options);
        return write(binary[instruction.op as keyof typeof binary], to, a, b);
      }
    }
  };
}
