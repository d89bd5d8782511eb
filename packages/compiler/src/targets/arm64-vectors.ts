/** The instructions of a kernel in NEON, which need the last two registers for themselves. */
import type { Access, Instruction } from '../ir/kernel.ts';
import { fractionBits, wordOf } from '../graph/primitives.ts';
import { range } from '../graph/shape.ts';
import { type Arm64Encoder, fitsImmediate } from './arm64-encoder.ts';

export interface Addressing {
  /** The register and the bytes at which a lane of an access lies. */
  readonly addressOf: (access: Access, lane: number) => readonly [base: number, bytes: number];
  /** Returns a register that holds this address. */
  readonly inRegister: (base: number, bytes: number) => number;
}

const [spare, other] = [31, 30];

const direct = {
  add: 'fadd',
  subtract: 'fsub',
  divide: 'fdiv',
  and: 'and',
  xor: 'eor',
  addInts: 'addLanes',
  multiplyInts: 'mulLanes',
  sqrt: 'fsqrt',
  floor: 'frintm',
  round: 'frintn',
  toFloat: 'scvtf',
} as const;

/** Each takes its operands in reverse order. */
const comparisons = { ifEqual: 'fcmeq', ifLess: 'fcmgt', ifAtMost: 'fcmge' } as const;

/**
 * Returns the function that writes an instruction.
 *
 * Arm flushes a result that is below 2^-126 *before* rounding. The primitives keep one that rounds up
 * to 2^-126, which only a product can. With `isExact`, products take eight more instructions to do so.
 */
export function createVectorWriter(
  encoder: Arm64Encoder,
  addressing: Addressing,
): (instruction: Instruction, isExact: boolean) => void {
  const { registers: write, shift, literal } = encoder;
  const transfer = createTransfer(encoder, addressing);
  const copy = (to: number, from: number): void =>
    to === from ? undefined : write('orr', to, from, from);

  function multiply(to: number, a: number, b: number, c: number | undefined): void {
    if (c === undefined) return write('fmul', to, a, b);
    const sum = to !== c && (to === a || to === b) ? spare : to;
    copy(sum, c);
    write('fmla', sum, a, b);
    copy(to, sum);
  }

  /** Twice the result is not flushed. If that is 2^-125 of either sign, the exponent's last bit is set. */
  function multiplyExactly(to: number, a: number, b: number, c: number | undefined): void {
    write('fadd', spare, a, a);
    if (c !== undefined) write('fadd', other, c, c);
    write(c === undefined ? 'fmul' : 'fmla', other, spare, b);
    shift(other, other, 1);
    literal(spare, wordOf(2 ** -125) << 1);
    write('cmeq', other, other, spare);
    shift(other, other, -31);
    shift(other, other, fractionBits);
    multiply(to, a, b, c);
    write('orr', to, to, other);
  }

  /** Arm would give the nearest int32, and 0 for a NaN. */
  function toInt(to: number, a: number): void {
    literal(spare, wordOf(2 ** 31));
    write('facgt', spare, spare, a);
    write('fcvtzs', other, a);
    literal(to, -(2 ** 31));
    write('bsl', spare, other, to);
    copy(to, spare);
  }

  return (instruction, isExact) => {
    const [a = 0, b = 0, c, d] = instruction.from;
    // Whether that pays on Arm is not known.
    if (instruction.op === 'prefetch') return;
    if (instruction.op === 'store') return transfer(a, instruction.access, true);
    const { to } = instruction;
    switch (instruction.op) {
      case 'word':
        return instruction.word === 0 ? write('eor', to, to, to) : literal(to, instruction.word);
      case 'load':
        return transfer(to, instruction.access, false);
      case 'fmaFromMemory':
        throw new Error('NEON has no operands in memory');
      case 'multiply':
      case 'fma':
        return (isExact ? multiplyExactly : multiply)(to, a, b, c);
      case 'ifEqual':
      case 'ifLess':
      case 'ifAtMost':
        write(comparisons[instruction.op], spare, b, a);
        write('bsl', spare, c, d);
        return copy(to, spare);
      case 'zipLanes':
        return write(instruction.half === 0 ? 'zip1' : 'zip2', to, a, b);
      case 'zipPairs':
        return write(instruction.half === 0 ? 'zip1Pairs' : 'zip2Pairs', to, a, b);
      case 'unzipFours':
        throw new Error('a vector of NEON is one group of four lanes');
      case 'toInt':
        return toInt(to, a);
      case 'toExponent':
        return shift(to, a, fractionBits);
      case 'fromExponent':
        return shift(to, a, -fractionBits);
      default:
        return write(direct[instruction.op], to, a, b);
    }
  };
}

/** Returns the function that loads or stores a vector. NEON has no masks, so some lanes go one by one. */
function createTransfer(
  { registers, immediate, lane: moveLane }: Arm64Encoder,
  addressing: Addressing,
) {
  const { addressOf, inRegister } = addressing;
  const baseFor = (access: Access, lane: number): number => inRegister(...addressOf(access, lane));
  return (vector: number, access: Access, isStore: boolean): void => {
    if (access.stride === 0 && !isStore) return registers('ld1r', vector, baseFor(access, 0));
    if (access.stride === 1 && access.count === 4) {
      const name = isStore ? 'strQ' : 'ldrQ';
      const [base, bytes] = addressOf(access, 0);
      if (fitsImmediate(name, bytes)) return immediate(name, vector, base, bytes);
      return immediate(name, vector, inRegister(base, bytes));
    }
    for (const lane of range(access.count)) {
      // Loading the first lane clears the others.
      if (lane === 0 && !isStore) immediate('ldrS', vector, baseFor(access, lane));
      else moveLane(isStore ? 'st1' : 'ld1', vector, lane, baseFor(access, lane));
    }
  };
}
