/**
 * The kernels with which a phase is recorded for a CPU. Which of them apply depends on
 * shapes alone, never on the processor.
 */
import type { Tf } from '@lockstep/shared';
import { addNormalizationGradient, addSwishGradient } from './closed-gradients.ts';
import { addBiases, unbatchProducts } from './fusable-kernels.ts';
import { transposeByForwardConvolution } from './transposed-convolution.ts';

const replacements: readonly ((tf: Tf) => () => void)[] = [
  transposeByForwardConvolution,
  addBiases,
  unbatchProducts,
  addSwishGradient,
  addNormalizationGradient,
];

/** Gives TF.js these kernels while `run` runs. */
export function withPhaseKernels<T>(tf: Tf, run: () => T): T {
  const restorers = replacements.map((replace) => replace(tf));
  try {
    return run();
  } finally {
    for (const restore of restorers.toReversed()) restore();
  }
}
