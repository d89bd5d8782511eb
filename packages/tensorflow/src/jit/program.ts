/** Compiles some nodes of a translated function, and runs them on tensors of `wasm`. */
import {
  compile,
  createGraph,
  IndexOutOfRange,
  type KernelCache,
  type Target,
  TensorTooLarge,
} from '@lockstep/compiler';
import { sizeText, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import { type Bindings, loadPlan, type Run } from './runtime/executable.ts';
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
  /** The first outputs are written `into` these arrays. Returns the others. */
  readonly run: (inputs: readonly Tensor[], into?: readonly Float32Array[]) => Tensor[];
  readonly close: () => void;
}

/** `isStaged`: whether a computation pauses after each output. */
export function openProgram(
  engine: Engine,
  { program, uncovered }: Pick<Translation, 'program' | 'uncovered'>,
  outputs: readonly Typed[],
  isStaged = false,
): Program {
  const { tf, heap, onLaunch, onLoad, ...options } = engine;
  const computed = outputs.filter(({ node }) => !node.shape.includes(0));
  const nodes = computed.map(({ node }) => node);
  const pausesAfter = isStaged ? [...computed.keys()] : [];
  const plan = compileOrRefuse(createGraph(nodes, program), { ...options, pausesAfter });
  const executable = loadPlan(heap.calls, plan);
  onLoad?.(plan, executable.address);

  function begin(given: readonly Tensor[], into: readonly Float32Array[] = []): Computation & Run {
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
        outputs
          .slice(into.length)
          .map((each) => [
            each,
            hold(heap.allocate(each.node.shape, each.dtype === 'bool' ? 'float32' : each.dtype)),
          ]),
      );
      run = executable.begin({
        inputs: inputs.map(heap.bind),
        outputs: computed.map((each, index) =>
          into[index] ? heap.bindArray(into[index]) : heap.bind(results.get(each)!),
        ),
        callExternal: (id, operands, result) =>
          computeUncovered(heap, uncovered[id]!, operands, result),
        onLaunch,
      });
      const compute = (output?: number): void => inWordsOfWasm(() => run!.compute(output));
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
    order: plan.launches.flatMap(({ completes }) =>
      completes.map((index) => outputs.indexOf(computed[index]!)),
    ),
    begin,
    run(inputs, into = []) {
      const computation = begin(inputs, into);
      try {
        computation.compute();
        return [...outputs.keys()].slice(into.length).map(computation.take);
      } finally {
        computation.close();
      }
    },
    close: executable.close,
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
function inWordsOfWasm(compute: () => void): void {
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
