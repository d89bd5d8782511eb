/** Kernels that the compiler does not cover. `wasm` computes them, on copies of their operands. */
import { elementCount } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';
import type { SlowKernels } from '../backend/backend.ts';
import type { Use } from '../recording/recording.ts';
import type { Heap } from './heap.ts';
import type { TimedLaunch } from './runtime/executable.ts';

export type Description = Omit<Use, 'slot'>;

export interface KernelCall {
  /** The kernel of `wasm`. */
  readonly run: KernelFunc;
  /** The names of the inputs, which are indices if the kernel takes a list. */
  readonly names: readonly string[];
  readonly takesList: boolean;
  readonly attributes: object;
}

/** An external node: one result of a kernel. The node has no operands for empty inputs. */
export interface Uncovered {
  readonly name: string;
  readonly call: KernelCall;
  readonly inputs: readonly Description[];
  readonly result: Description & { readonly index: number };
}

export function callKernel(
  { backend }: Heap,
  call: KernelCall,
  given: readonly TensorInfo[],
): TensorInfo[] {
  const inputs = call.takesList
    ? given
    : Object.fromEntries(call.names.map((name, index) => [name, given[index]]));
  return [
    call.run({ inputs, backend, attrs: call.attributes } as Parameters<KernelFunc>[0]),
  ].flat();
}

/** Computes an external node, from and to the addresses of a plan. */
export function computeUncovered(
  heap: Heap,
  { name, call, inputs, result }: Uncovered,
  operands: readonly (() => number)[],
  target: () => number,
): void {
  const made: TensorInfo[] = [];
  const own = (info: TensorInfo): TensorInfo => (made.push(info), info);
  const bytesOf = ({ shape }: Description): number => 4 * elementCount(shape);
  try {
    let next = 0;
    const given = inputs.map(({ shape, dtype }) => {
      const words = own(heap.allocate(shape, dtype === 'bool' ? 'float32' : dtype));
      if (bytesOf(words) > 0)
        heap.calls.copy(heap.addressOf(words), operands[next++]!(), bytesOf(words));
      return dtype === 'bool' ? own(heap.convert(words, dtype)) : words;
    });
    const found = callKernel(heap, call, given).map(own)[result.index]!;
    if (found.dtype !== result.dtype || bytesOf(found) !== bytesOf(result))
      throw new Error(
        `${name} gave a result of the shape [${found.shape.join(', ')}], and [${result.shape.join(', ')}] when it was compiled`,
      );
    const words = found.dtype === 'bool' ? own(heap.convert(found, 'float32')) : found;
    heap.calls.copy(target(), heap.addressOf(words), bytesOf(words));
  } finally {
    made.forEach(heap.release);
  }
}

/** A kernel on fewer elements is never named: one pause of the process would outweigh it. */
const leastElements = 2 ** 14;
const largeShare = 0.25;

/** Times the launches of a function, to find out whether `wasm` takes a large share of them. */
export function timeUncovered(uncovered: readonly Uncovered[]) {
  const times = new Map<string, number>();
  let totalMs = 0;
  return {
    onLaunch(launch: TimedLaunch, ms: number): void {
      totalMs += ms;
      if (!('id' in launch)) return;
      const { name, inputs, result } = uncovered[launch.id]!;
      if ([result, ...inputs].some(({ shape }) => elementCount(shape) >= leastElements))
        times.set(name, (times.get(name) ?? 0) + ms);
    },
    slowKernels(): SlowKernels | undefined {
      const slowest = [...times].toSorted(([, left], [, right]) => right - left);
      const share = slowest.reduce((sum, [, ms]) => sum + ms, 0) / totalMs;
      return share >= largeShare
        ? { names: slowest.slice(0, 3).map(([name]) => name), share }
        : undefined;
    },
  };
}
