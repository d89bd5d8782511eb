import { type Arithmetic, arithmeticHas, type Tf } from '@lockstep/shared';
import {
  arithmeticOf,
  currentArithmetics,
  missedCorrections,
} from '../repairs/current-arithmetic.ts';
import { setCropRepair } from '../wasm/kernels/crop-and-resize.ts';
import { setIndexChecks } from '../wasm/kernels/index-checks.ts';
import { setMixedTypeRepairs } from '../wasm/kernels/mixed-types.ts';
import { setCorrections } from '../repairs/corrections.ts';
import { setGradients } from '../repairs/gradients.ts';
import { setGpuArithmetic } from '../native/kernels/index.ts';

/**
 * Gives TF.js all repairs of an arithmetic (`shared/src/protocol/arithmetic.ts`), and takes later
 * ones away: a run keeps the one that it began with. Returns the arithmetic that it had before. The
 * first is TF.js as it comes.
 */
export function useArithmetic(tf: Tf, arithmetic: Arithmetic): Arithmetic {
  const before = arithmeticOf(tf);
  currentArithmetics.set(tf, arithmetic);
  missedCorrections.clear();
  setGradients(tf, arithmetic);
  setMixedTypeRepairs(tf, arithmeticHas(arithmetic, 'repairsMixedTypes'));
  setCropRepair(tf, arithmeticHas(arithmetic, 'repairsCrops'));
  setIndexChecks(tf, arithmeticHas(arithmetic, 'checksIndices'));
  setGpuArithmetic(tf, arithmetic);
  setCorrections(tf, arithmetic);
  return before;
}
