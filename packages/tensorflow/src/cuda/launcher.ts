/** Launches compiled kernels: many as one CUDA graph, or one alone, to time it. */
import { loadKoffi } from '@lockstep/shared';
import { checked, type Driver, maker } from './cuda-driver.ts';
import type { LoadedKernel } from './modules.ts';
import type { Streams } from './streams.ts';

export interface KernelNode {
  readonly kernel: LoadedKernel;
  /** The kernel's one parameter. Its memory must be one that V8 does not move. */
  readonly parameter: BigUint64Array;
}

export interface CudaGraph {
  readonly launch: () => void;
  readonly close: () => void;
}

export type Launcher = ReturnType<typeof createLauncher>;

export function createLauncher(driver: Driver, { enqueue }: Pick<Streams, 'enqueue'>) {
  const { address } = loadKoffi()!;
  const newGraph = maker(driver, 'cuGraphCreate(_Out_ void **, unsigned int)');
  const addNode = maker(
    driver,
    'cuGraphAddKernelNode(_Out_ uint64_t *, void *, void *, size_t, void *)',
  );
  const instantiate = maker(driver, 'cuGraphInstantiateWithFlags(_Out_ void **, void *, uint64_t)');
  const destroyGraph = checked(driver, 'cuGraphDestroy(void *)');
  const launchGraph = checked(driver, 'cuGraphLaunch(void *, void *)');
  const destroyInstance = checked(driver, 'cuGraphExecDestroy(void *)');
  const launchKernel = checked(
    driver,
    'cuLaunchKernel(uint64_t, int, int, int, int, int, int, int, void *, void *, void *)',
  );
  const record = checked(driver, 'cuEventRecord(void *, void *)');
  const waitFor = checked(driver, 'cuEventSynchronize(void *)');
  const msBetween = maker(driver, 'cuEventElapsedTime(_Out_ float *, void *, void *)');
  const [start, end] = [0, 0].map((flags) =>
    maker(driver, 'cuEventCreate(_Out_ void **, unsigned int)')(flags),
  );

  // The list of a kernel's parameters, and CUDA_KERNEL_NODE_PARAMS in its first version.
  const parameters = new BigUint64Array(new ArrayBuffer(8));
  const description = new BigUint64Array(new ArrayBuffer(56));
  const sizes = new Uint32Array(description.buffer, 8);

  /** Each node begins once those at its positions `after` are complete. */
  function graphOf(
    nodes: readonly (KernelNode & { readonly after: readonly number[] })[],
  ): CudaGraph {
    const graph = newGraph(0);
    try {
      const handles: bigint[] = [];
      for (const { kernel, parameter, after } of nodes) {
        parameters[0] = address(parameter);
        description.set([kernel.code, 0n, 0n, 0n, 0n, address(parameters), 0n]);
        sizes.set([kernel.blocks, 1, 1, kernel.threads, 1, 1, kernel.sharedBytes]);
        const dependencies =
          after.length > 0 ? BigUint64Array.from(after, (at) => handles[at]!) : null;
        handles.push(BigInt(addNode(graph, dependencies, after.length, description)));
      }
      const instance = instantiate(graph, 0);
      return {
        launch: () => enqueue((stream) => launchGraph(instance, stream)),
        close: () => destroyInstance(instance),
      };
    } finally {
      destroyGraph(graph);
    }
  }

  function launch({ kernel, parameter }: KernelNode): void {
    const { code, blocks, threads, sharedBytes } = kernel;
    parameters[0] = address(parameter);
    enqueue((stream) =>
      launchKernel(code, blocks, 1, 1, threads, 1, 1, sharedBytes, stream, parameters, null),
    );
  }

  return {
    graphOf,
    launch,
    /** Launches a kernel so many times, and returns its mean time in milliseconds. Several get one more, to warm up. */
    time(node: KernelNode, count: number): number {
      if (count > 1) launch(node);
      enqueue((stream) => record(start, stream));
      for (let turn = 0; turn < count; turn += 1) launch(node);
      enqueue((stream) => record(end, stream));
      waitFor(end);
      return Number(msBetween(start, end)) / count;
    },
  };
}
