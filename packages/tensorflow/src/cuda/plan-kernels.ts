/** The kernels of a plan for a GPU. A launch becomes a CUDA graph once all its tiles are chosen. */
import type { Address, GpuPlan, KernelCall } from '@lockstep/compiler';
import type { LoadOptions } from '../jit/program.ts';
import type { Bindings } from '../jit/runtime/executable.ts';
import type { CudaGraph, KernelNode, Launcher } from './launcher.ts';
import type { Candidate, ChooseKernels } from './tuning.ts';

type ParameterFor = (addresses: readonly Address[]) => KernelNode['parameter'];

/** The launches by which a kernel is timed. */
const timedLaunches = 4;

export function loadKernels(
  {
    launcher,
    chooseKernels,
  }: { readonly launcher: Launcher; readonly chooseKernels: ChooseKernels },
  plan: GpuPlan,
  { isTuned = false, isProfiled = false }: LoadOptions,
) {
  const calls = plan.launches.flatMap((launch) => ('calls' in launch ? launch.calls : []));
  const choices = chooseKernels([...new Set(calls.map(({ nest }) => nest))], isTuned);
  const candidatesOf = ({ nest }: KernelCall): readonly Candidate[] =>
    choices.get(nest)!.candidates();
  const graphs = new Map<object, CudaGraph>();

  /** Computes one call by itself, so that it can be timed on its real operands. */
  function launchAlone(
    call: KernelCall,
    parameter: KernelNode['parameter'],
    { onLaunch }: Bindings,
  ): void {
    const { nest, origin } = call;
    // A `scatterAdd` would add its rows again.
    const count = nest.isRepeatable ? timedLaunches : 1;
    const timeOf = (kernel: Candidate): number => launcher.time({ kernel, parameter }, count);
    if (candidatesOf(call).length > 1) choices.get(nest)!.decide(timeOf);
    const kernel = candidatesOf(call)[0]!;
    if (isProfiled) onLaunch!({ summary: { ...nest, origin, tile: kernel.name } }, timeOf(kernel));
    else launcher.launch({ kernel, parameter });
  }

  return {
    launch(list: readonly KernelCall[], parameterFor: ParameterFor, bindings: Bindings): void {
      if (!graphs.has(list)) {
        if (isProfiled || list.some((call) => candidatesOf(call).length > 1))
          return list.forEach((call) => launchAlone(call, parameterFor(call.addresses), bindings));
        const nodes = list.map((call) => ({
          kernel: candidatesOf(call)[0]!,
          parameter: parameterFor(call.addresses),
          after: call.after,
        }));
        graphs.set(list, launcher.graphOf(nodes));
      }
      graphs.get(list)!.launch();
    },
    /** The GPU must have finished with them. */
    close(): void {
      for (const graph of graphs.values()) graph.close();
      for (const { candidates } of choices.values())
        for (const { release } of candidates()) release();
    },
  };
}
