import { type Arithmetic, arithmeticHas, type ArithmeticSwitch, type Tf } from '@lockstep/shared';

/** Only `useArithmetic` writes this. */
export const currentArithmetics = new WeakMap<Tf, Arithmetic>();

/** The arithmetic that `useArithmetic` has set last. */
export const arithmeticOf = (tf: Tf): Arithmetic => currentArithmetics.get(tf) ?? 1;

/** The corrections that the model has needed since `useArithmetic`, and that its arithmetic lacks. */
export const missedCorrections = new Set<ArithmeticSwitch>();

/** For code that has found that the model needs a correction. If it is not made, the user is told. */
export function takesCorrection(arithmetic: Arithmetic, name: ArithmeticSwitch): boolean {
  if (!arithmeticHas(arithmetic, name)) missedCorrections.add(name);
  return arithmeticHas(arithmetic, name);
}
