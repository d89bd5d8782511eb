/** Compiles some nodes of a translated function, and runs them on any memory, or on tensors of `wasm`. */
import {
  compile,
  type CompileOptions,
  createGraph,
  type Graph,
  IndexOutOfRange,
  type KernelCache,
  type Node,
  type Target,
  TensorTooLarge,
} from '@lockstep/compiler';
import { sizeText, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import { type Bindings, type Executable, loadPlan, type Run } from './runtime/executable.ts';
import type { Debugging } from './debug.ts';
import { canonical } from './gradient.ts';
import { beyondLimit, type Heap } from './heap.ts';
import type { Typed } from './kernels/rule.ts';
import type { Translation } from './translate.ts';
import { computeUncovered } from './uncovered.ts';

export interface Engine extends Debugging, Pick<Bindings, 'onLaunch'> {
  readonly tf: Tf;
  readonly heap: Heap;
  readonly target: Target;
  readonly threads: number;
  /** Whether each nest is launched alone, so that `onLaunch` gets its time. */
  readonly isProfiled: boolean;
  readonly cache: KernelCache;
  /** Present if plans run there, and not on the processor. */
  readonly gpu?: GpuEngine | undefined;
}

export interface LoadOptions extends Partial<CompileOptions> {
  /** Whether the plan will run so often that a GPU should time several tiles for its products. */
  readonly isTuned?: boolean;
}

/** A plan that is ready to run, on either device. */
export interface LoadedPlan extends Pick<Executable, 'begin' | 'close'> {
  readonly hasEarlyStage: boolean;
  /** The outputs, in the order in which they are complete. */
  readonly order: readonly number[];
}

/** `cuda/jit-on-gpu.ts` implements it. */
export interface GpuEngine {
  /** A run returns before the GPU has finished, unless an output lies in the host's memory. */
  readonly load: (graph: Graph, options: LoadOptions) => LoadedPlan;
  /** Makes a float32 tensor on the GPU, with undefined content. */
  readonly allocate: (length: number) => Tensor;
  /** The memory that no process uses now. */
  readonly freeBytes: () => number;
  /** Present if the card has a CPU's bits: refuses it for a difference, which a clause describes. */
  readonly refuse?: ((difference: string) => never) | undefined;
}

/** One run, which has to be closed. */
export interface Computation {
  /** Computes as far as an output needs, and returns it as a new tensor. Each can be taken once. */
  readonly take: (output: number) => Tensor;
  readonly close: () => void;
}

export interface Program {
  /** The outputs, in the order in which they are complete. */
  readonly order: readonly number[];
  readonly begin: (inputs: readonly Tensor[]) => Computation;
  readonly run: (inputs: readonly Tensor[]) => Tensor[];
  readonly close: () => void;
}

/** Compiles nodes, none of which may be empty, and loads their plan. */
export function loadNodes(
  engine: Engine,
  { program, uncovered }: Pick<Translation, 'program' | 'uncovered'>,
  nodes: readonly Node[],
  options: LoadOptions = {},
) {
  const { heap, onLaunch, gpu } = engine;
  const graph = createGraph(nodes, program);
  const { begin, ...plan } =
    gpu?.load(graph, { ...engine, ...options }) ?? loadOnCpu(engine, graph, options);
  const callExternal: Bindings['callExternal'] = (id, operands, result) =>
    computeUncovered(heap, uncovered[id]!, operands, result);
  return {
    ...plan,
    begin(inputs: Bindings['inputs'], outputs: Bindings['outputs']): Run {
      const run = begin({ inputs, outputs, callExternal, onLaunch });
      return {
        compute: (output) => inWordsOfWasm(() => run.compute(output)),
        computeEarly: () => inWordsOfWasm(run.computeEarly),
        close: run.close,
      };
    },
  };
}

function loadOnCpu(engine: Engine, graph: Graph, options: LoadOptions): LoadedPlan {
  const plan = compileOrRefuse(graph, { ...engine, ...options });
  const { address, begin, close } = loadPlan(engine.heap.calls, plan);
  engine.onLoad?.(plan, address);
  const order = plan.launches.flatMap(({ completes }) => completes);
  return { begin, close, order, hasEarlyStage: plan.earlyLaunches > 0 };
}

/** `isStaged`: whether a computation pauses after each output. */
export function openProgram(
  engine: Engine,
  translation: Pick<Translation, 'program' | 'uncovered'>,
  outputs: readonly Typed[],
  isStaged = false,
): Program {
  const { tf, heap } = engine;
  const computed = outputs.filter(({ node }) => !node.shape.includes(0));
  const nodes = computed.map(({ node }) => node);
  const pausesAfter = isStaged ? [...computed.keys()] : [];
  const loaded = loadNodes(engine, translation, nodes, { pausesAfter });

  function begin(given: readonly Tensor[]): Computation & Pick<Run, 'compute'> {
    const held = new Set<TensorInfo>();
    const hold = (info: TensorInfo): TensorInfo => (held.add(info), info);
    let run: Run | undefined;
    function close(): void {
      run?.close();
      held.forEach(heap.release);
      held.clear();
    }
    try {
      const inputs = given.map((each) =>
        each.dtype === 'bool' ? hold(heap.convert(each, 'float32')) : each,
      );
      const results = new Map(
        outputs.map((each) => [
          each,
          hold(heap.allocate(each.node.shape, each.dtype === 'bool' ? 'float32' : each.dtype)),
        ]),
      );
      run = loaded.begin(
        inputs.map(heap.bind),
        computed.map((each) => heap.bind(results.get(each)!)),
      );
      const { compute } = run;
      const take = (index: number): Tensor => {
        const output = outputs[index]!;
        compute(computed.indexOf(output));
        const words = results.get(output)!;
        // Later kernels of the computation may still read it.
        if (output.dtype !== 'bool') heap.backend.incRef(words.dataId);
        return tf
          .engine()
          .makeTensorFromTensorInfo(output.dtype === 'bool' ? heap.convert(words, 'bool') : words);
      };
      return { compute, take, close };
    } catch (error) {
      close();
      throw error;
    }
  }

  return {
    order: loaded.order.map((index) => outputs.indexOf(computed[index]!)),
    begin,
    run(inputs) {
      const computation = begin(inputs);
      try {
        computation.compute();
        return [...outputs.keys()].map(computation.take);
      } finally {
        computation.close();
      }
    },
    close: loaded.close,
  };
}

function compileOrRefuse(...given: Parameters<typeof compile>): ReturnType<typeof compile> {
  try {
    return compile(...given);
  } catch (error) {
    if (!(error instanceof TensorTooLarge)) throw error;
    throw beyondLimit(
      `A shard (micro-batch) has a tensor of ${sizeText(error.bytes)}, and those of the backend jit must be below 2 GiB.`,
    );
  }
}

/** Reports an index that is out of range as the kernels of `wasm` do. */
export function inWordsOfWasm(compute: () => void): void {
  try {
    compute();
  } catch (error) {
    if (!(error instanceof IndexOutOfRange)) throw error;
    const { operation, index, height } = error;
    const message =
      operation === 'gather'
        ? `GatherV2: the index value ${index} is not in [0, ${height - 1}]`
        : `UnsortedSegmentSum: launch id ${index} is out of range [0, ${height})`;
    throw new Error(message, { cause: error });
  }
}

/** The session of a function that is no phase. It is compiled at its first run. */
export function openFunction(engine: Engine, translation: Translation) {
  const outputs = translation.outputs.map((each) =>
    each.dtype === 'float32' && !each.node.shape.includes(0)
      ? { ...each, node: canonical(each.node) }
      : each,
  );
  let program: Program | undefined;
  return {
    run: (inputs: readonly Tensor[]): Tensor[] =>
      (program ??= openProgram(engine, translation, outputs)).run(inputs),
    close: (): void => program?.close(),
  };
}
