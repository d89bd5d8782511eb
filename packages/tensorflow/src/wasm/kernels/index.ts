import type { Tf } from '@lockstep/shared';
import { addAttention } from './attention.ts';
import { repairConvolutions } from './convolution.ts';
import { repairCrops } from './crop-and-resize.ts';
import { repairElementwise } from './elementwise.ts';
import { checkIndices } from './index-checks.ts';
import { repairMixedTypes } from './mixed-types.ts';
import { repairProducts } from './product.ts';
import { repairRows } from './rows.ts';
import { repairStridedCopies } from './strided.ts';
import { repairWindows } from './windows.ts';

const repaired = new WeakSet<Tf>();

/**
 * Replaces kernels of TF.js's wasm backend that are slow, wrong or missing, once per TF.js
 * instance.
 */
export function repairKernels(tf: Tf): void {
  if (repaired.has(tf)) return;
  repaired.add(tf);
  for (const repair of [
    repairProducts,
    repairConvolutions,
    repairWindows,
    repairCrops,
    checkIndices,
    repairRows,
    addAttention,
    repairStridedCopies,
    repairElementwise,
    repairMixedTypes,
  ])
    repair(tf);
}
