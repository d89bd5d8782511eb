import type { Tf } from '@lockstep/shared';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import { replaceKernels } from '../../repairs/replace-kernel.ts';
import { attentionKernels } from './attention.ts';
import { convolutionKernels, samePaddingKernels } from './convolution.ts';
import { cropKernels } from './crop-and-resize.ts';
import { elementwiseKernels, repairLeakyReluGradient } from './elementwise.ts';
import { indexChecks } from './index-checks.ts';
import { hostOf } from './kernel-host.ts';
import { boolKernels, mixedTypeKernels } from './mixed-types.ts';
import { productKernels } from './product.ts';
import { channelSumKernels, rowKernels } from './rows.ts';
import { stridedKernels } from './strided.ts';
import { windowKernels } from './windows.ts';

const repaired = new WeakSet<Tf>();

/**
 * Replaces kernels of TF.js's wasm backend that are slow, wrong or missing, once per TF.js
 * instance.
 */
export function repairKernels(tf: Tf): void {
  if (repaired.has(tf)) return;
  repaired.add(tf);
  replaceKernels(tf, 'wasm', (backend) => hostOf(tf, backend as BackendWasm), [
    productKernels,
    samePaddingKernels,
    convolutionKernels,
    windowKernels,
    cropKernels,
    indexChecks,
    rowKernels,
    channelSumKernels,
    attentionKernels,
    stridedKernels,
    elementwiseKernels,
    boolKernels,
    mixedTypeKernels,
  ]);
  repairLeakyReluGradient(tf);
}
