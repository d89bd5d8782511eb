import type { Arithmetic, Tf } from '@lockstep/shared';

/** Only `useArithmetic` writes this. */
export const currentArithmetics = new WeakMap<Tf, Arithmetic>();

/** The arithmetic that `useArithmetic` has set last. */
export const arithmeticOf = (tf: Tf): Arithmetic => currentArithmetics.get(tf) ?? 1;
