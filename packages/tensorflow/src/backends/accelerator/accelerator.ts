/**
 * A device with memory of its own under tfjs-node: a GPU, or in tests the CPU, on which the same
 * code computes numbers.
 */
import type { Tf } from '@lockstep/shared';
import type { Accelerator } from '../backend.ts';
import type { CopiedBytes } from './streams.ts';
import type { GraphSession } from '../compile/session.ts';
import { nodeBackendOf } from '../compile/tfjs-node.ts';
import { type Graph, graphOf, recordableOps } from '../compile/trace.ts';
import { widenedLate } from '../frozen.ts';
import { compileFunction } from '../recording/compile.ts';
import { openFunctions } from './functions.ts';
import { type Gpu, type GpuDependencies, openGpu } from './gpu.ts';
import { createSums } from './sums.ts';
import { createTransfers } from './transfers.ts';
import type { Staging } from '../cuda-driver.ts';

export interface NativeAccelerator extends Accelerator {
  readonly copied: Readonly<CopiedBytes>;
  /**
   * Makes the graph of a phase ready to run on the device. `isOptimized`: whether Grappler rewrites
   * it first.
   */
  openPhase(graph: Graph, isOptimized: boolean): GraphSession;
}

/**
 * Returns undefined if the addon cannot run graphs with their tensors on the device
 * (`functions.ts`). Without `dependencies`, it runs no kernels of our own.
 */
export function openAccelerator(
  tf: Tf,
  staging: Staging,
  dependencies?: GpuDependencies,
): NativeAccelerator | undefined {
  const backend = nodeBackendOf(tf);
  const functions = openFunctions(tf);
  if (functions === undefined) return undefined;
  const copied = { toDevice: 0, fromDevice: 0 };
  const { upload, download, lookUp } = createTransfers(tf, functions, staging, copied);
  const open = (graph: Graph, isOptimized: boolean): GraphSession => {
    const { run, close } = functions.open(graph, isOptimized);
    return {
      run(inputs) {
        upload(inputs);
        return run(inputs);
      },
      optimized(inputs) {
        upload(inputs);
        return functions.optimize(graph, inputs);
      },
      close,
    };
  };
  let gpu: Gpu | undefined;
  return {
    upload,
    download,
    lookUp,
    openGpu: dependencies && ((warn) => (gpu ??= openGpu(tf, dependencies, copied, warn))),
    ...createSums(functions),
    copied,
    openPhase: open,
    // Without Grappler, which would take longer than these functions run: the graph of a
    // diffusion's sampler has thousands of nodes.
    compile: (eager) =>
      compileFunction(tf, eager, {
        ...recordableOps(backend),
        isOptional: true,
        open: (recording) => open(widenedLate(graphOf(recording)), false),
      }),
  };
}
