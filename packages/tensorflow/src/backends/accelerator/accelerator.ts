/**
 * A device with memory of its own under tfjs-node: a GPU, or in tests the CPU, on which the same
 * code computes numbers.
 */
import { arithmeticHas, type Tensor, type Tf } from '@lockstep/shared';
import type { Accelerator } from '../backend.ts';
import type { CopiedBytes } from './streams.ts';
import { withOrderedSums } from '../compile/ordered-sums.ts';
import type { GraphSession } from '../compile/session.ts';
import { nodeBackendOf } from '../compile/tfjs-node.ts';
import { type Graph, graphOf, recordableOps } from '../compile/trace.ts';
import { widenedLate } from '../frozen.ts';
import { compileFunction } from '../recording/compile.ts';
import type { Session } from '../recording/session.ts';
import { arithmeticOf } from '../use-arithmetic.ts';
import { openFunctions } from './functions.ts';
import { type Gpu, type GpuDependencies, openGpu } from './gpu.ts';
import { createSums } from './sums.ts';
import { createTransfers } from './transfers.ts';
import type { Staging } from '../cuda-driver.ts';

export interface NativeAccelerator extends Accelerator {
  readonly copied: Readonly<CopiedBytes>;
  /**
   * Makes the graph of a phase ready to run on the device. `isOptimized`: whether Grappler rewrites
   * it first, as it always does without `xla`. XLA fixes the order of sums by itself.
   */
  openPhase(graph: Graph, isOptimized: boolean, xla: boolean, usesTf32?: boolean): GraphSession;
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
  // Grappler makes AddN nodes of its own, so the sums are ordered in what it has made. TensorFlow
  // shows that only after a run: the first inputs are computed twice.
  const openOrdered = (graph: Graph, usesTf32: boolean): GraphSession => {
    const keepsChannelsLast = usesTf32 && arithmeticHas(arithmeticOf(tf), 'keepsChannelsLast');
    let final: Graph | undefined;
    let session: Session | undefined;
    const optimized = (inputs: readonly Tensor[]): Graph => {
      upload(inputs);
      return (final ??= withOrderedSums(functions.optimize(graph, inputs, keepsChannelsLast)));
    };
    return {
      optimized,
      run: (inputs) => (session ??= open(optimized(inputs), false)).run(inputs),
      close: () => session?.close(),
    };
  };
  const ordersSums = (): boolean => arithmeticHas(arithmeticOf(tf), 'ordersSumsOnGpu');
  let gpu: Gpu | undefined;
  return {
    upload,
    download,
    lookUp,
    openGpu: dependencies && ((warn) => (gpu ??= openGpu(tf, dependencies, copied, warn))),
    ...createSums(functions),
    copied,
    openPhase: (graph, isOptimized, xla, usesTf32 = false) =>
      ordersSums() && !xla ? openOrdered(graph, usesTf32) : open(graph, isOptimized),
    // Without Grappler, which would take longer than these functions run: the graph of a
    // diffusion's sampler has thousands of nodes.
    compile: (eager) =>
      compileFunction(tf, eager, {
        ...recordableOps(backend),
        isOptional: true,
        open(recording) {
          const graph = widenedLate(graphOf(recording));
          return open(ordersSums() ? withOrderedSums(graph) : graph, false);
        },
      }),
  };
}
