/** The instructions of each primitive. They give the bits of `graph/primitives.ts`. */
import type { Formula } from '../graph/formula.ts';
import { fractionBits, type Primitive } from '../graph/primitives.ts';
import type { Writer } from './writer.ts';

type Write = (writer: Writer, ...operands: string[]) => string;

const instruction =
  (name: string, ...last: readonly number[]): Write =>
  ({ compute }, ...operands) =>
    compute('r', name, ...operands, ...last);

const choice =
  (comparison: string): Write =>
  ({ compute }, a, b, then, otherwise) =>
    compute('r', 'selp.b32', then, otherwise, compute('p', `setp.${comparison}.ftz.f32`, a, b));

/** `ftz` flushes denormals. Without `rn`, the driver could fuse a product and a sum. */
const writers: Readonly<Record<Primitive, Write>> = {
  add: instruction('add.rn.ftz.f32'),
  subtract: instruction('sub.rn.ftz.f32'),
  multiply: instruction('mul.rn.ftz.f32'),
  divide: instruction('div.rn.ftz.f32'),
  sqrt: instruction('sqrt.rn.ftz.f32'),
  fma: instruction('fma.rn.ftz.f32'),
  floor: instruction('cvt.rmi.ftz.f32.f32'),
  round: instruction('cvt.rni.ftz.f32.f32'),
  ifLess: choice('lt'),
  ifAtMost: choice('le'),
  ifEqual: choice('eq'),
  // A GPU would give the nearest int32, and 0 for a NaN.
  toInt({ compute }, a) {
    const fits = compute('p', 'setp.lt.f32', compute('r', 'abs.f32', a), '0f4F000000');
    return compute('r', 'selp.b32', compute('r', 'cvt.rzi.ftz.s32.f32', a), 2 ** 31, fits);
  },
  toFloat: instruction('cvt.rn.f32.s32'),
  and: instruction('and.b32'),
  xor: instruction('xor.b32'),
  addInts: instruction('add.s32'),
  multiplyInts: instruction('mul.lo.s32'),
  toExponent: instruction('shl.b32', fractionBits),
  fromExponent: instruction('shr.u32', fractionBits),
};

export const writeWord = (writer: Writer, word: number): string =>
  writer.shared('r', 'mov.b32', word >>> 0);

/** Returns the register of the result. */
export function writeFormula(
  writer: Writer,
  { steps }: Formula,
  parameters: readonly string[],
): string {
  const values: string[] = [];
  for (const step of steps) {
    if ('word' in step) values.push(writeWord(writer, step.word));
    else if ('parameter' in step) values.push(parameters[step.parameter]!);
    else values.push(writers[step.primitive](writer, ...step.operands.map((at) => values[at]!)));
  }
  return values.at(-1)!;
}
