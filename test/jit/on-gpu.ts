/** The compiler's kernels on the first GPU, a real one or the stand-in, against the interpreter and the CPU. */
import * as c from '@lockstep/compiler';
import { elementCount } from '@lockstep/shared';
import { directConvolutions } from '../../packages/compiler/src/operators/convolution/direct.ts';
import {
  describeCard,
  loadDriver,
  openContext,
} from '../../packages/tensorflow/src/cuda/cuda-driver.ts';
import { loadGpuPlan } from '../../packages/tensorflow/src/cuda/gpu-executable.ts';
import { openJitRuntime } from '../../packages/tensorflow/src/cuda/jit-runtime.ts';
import { openHeap } from '../../packages/tensorflow/src/jit/heap.ts';
import { findProcessor } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';
import { comparePrimitives } from './primitives.ts';
import {
  type Case,
  compareRandomGraphs,
  compareRunners,
  createRandom,
  externalsOf,
  findMissedIndices,
  runCompiled,
  type Runner,
} from './random-graphs.ts';

interface Way {
  /** Takes the place of the card's own, so that it runs the code of an older one. */
  readonly capability?: number;
  readonly lateInputs?: readonly number[];
  /** Which of its tiles the next product gets, modulo their number. */
  readonly nextTile: () => number;
}

export async function openGpu() {
  await loadDriver();
  const memory = openContext();
  const card = describeCard();
  const { tf } = await loadWasm();
  const heap = openHeap(tf, findProcessor().calls);
  const { runtime } = openJitRuntime(tf, heap, memory, 'a test');

  const runnerOf = (
    name: string,
    { capability = card.capability, lateInputs, nextTile }: Way,
  ): Runner => ({
    name,
    run({ graph, inputs }) {
      const plan = c.compileForGpu(graph, { card: { ...card, capability }, lateInputs });
      for (const nest of nestsOf(plan))
        if (nest.variants.length > 1)
          Object.assign(nest, { variants: [nest.variants[nextTile() % nest.variants.length]] });
      const outputs = plan.outputSizes.map((size) => new Int32Array(size));
      const given = inputs.map(heap.bindArray);
      const bound = {
        inputs: given.map((each, at) => (lateInputs?.includes(at) ? undefined : each)),
        outputs: [] as typeof given,
      };
      const executable = loadGpuPlan(runtime, plan, {});
      const run = executable.begin({ ...bound, callExternal: externalsOf(heap.calls) });
      try {
        run.computeEarly();
        Object.assign(bound.inputs, given);
        bound.outputs.push(...outputs.map(heap.bindArray));
        run.compute();
      } finally {
        run.close();
        executable.close();
      }
      return outputs;
    },
  });
  let tile = 0;
  // The stride is a prime, so that all tiles have their turn.
  const nextTile = () => (tile += 7919);
  const runners = [
    runnerOf('with the likeliest tiles', { nextTile: () => 0 }),
    runnerOf('with other tiles and an early stage', { nextTile, lateInputs: [1] }),
    runnerOf('with the code for Pascal', { nextTile, capability: c.oldestCapability }),
  ];
  return { card, runners, runnerOf };
}

export type OpenGpu = Awaited<ReturnType<typeof openGpu>>;

export const nestsOf = ({ launches }: c.GpuPlan) =>
  new Set(
    launches.flatMap((launch) => ('calls' in launch ? launch.calls.map(({ nest }) => nest) : [])),
  );

function caseOf(outputs: readonly c.Node[], real: () => number): Case {
  const graph = c.createGraph(outputs);
  const inputs: Int32Array[] = [];
  for (const node of graph.nodes)
    if (node.kind === 'input')
      inputs[node.index] = new Int32Array(
        Float32Array.from({ length: elementCount(node.shape) }, real).buffer,
      );
  return { graph, inputs: Array.from(inputs, (each) => each ?? new Int32Array(1)) };
}

/** Layers that are too large for the interpreter: with several tiles, long sums in blocks, and threads that have vectors. */
export function largeCase(seed: number, index: number): Case {
  const { pick, below, real } = createRandom(seed, 1e6 + index);
  const [inputs, outputs] = [pick([1, 3, 8, 10, 32]), pick([1, 8, 12, 18, 32, 40])];
  if (index % 4 === 0) {
    const rows = pick([70, 2048, 2111]);
    const [x, kernel] = [c.input(0, [rows, 3 * inputs]), c.input(1, [3 * inputs, outputs])];
    const y = c.apply('gelu', c.apply('add', c.matMul(x, kernel), c.input(2, [outputs])));
    const ids = c.constant(
      Int32Array.from({ length: rows }, () => below(37)),
      [1, rows],
    );
    const table = c.scatterAdd(c.reshape(y, [1, rows, outputs]), ids, 37);
    const gradients = [
      c.matMul(x, y, true),
      c.matMul(y, kernel, false, true),
      c.reduce(c.reducers.sum, y, [0]),
    ];
    return caseOf([...gradients, c.softmax(y), table, c.gather(table, ids)], real);
  }
  const [batch, size, taps, stride] = [
    pick([2, 12, 45]),
    pick([5, 8, 14]),
    pick([2, 3, 4]),
    pick([1, 2]),
  ];
  const positions = Math.ceil(size / stride);
  const before = Math.max(0, Math.floor(((positions - 1) * stride + taps - size) / 2));
  const slides = [0, 1].map(() => ({ size, positions, taps, stride, dilation: 1, before }));
  const operators = pick([
    directConvolutions(),
    c.chooseConvolutions(),
    c.chooseConvolutions(undefined, undefined, c.largeBatch),
  ]);
  const [x, filter] = [
    c.input(0, [batch, size, size, 1, inputs]),
    c.input(1, [taps, taps, 1, inputs, outputs]),
  ];
  const y = c.apply(
    'leakyRelu',
    c.apply('add', operators.convolve(x, filter, slides), c.input(2, [outputs])),
    0.3,
  );
  const dx = c.apply(
    'multiply',
    operators.inputGradient(y, filter, slides),
    c.apply('step', x, 0.3),
  );
  return caseOf([y, dx, operators.filterGradient(x, y, slides)], real);
}

function onCpu(given: Case): Int32Array[] {
  const processor = findProcessor();
  return runCompiled(given, processor, { target: processor.target });
}

export function compareLargeGraphs({ runners }: OpenGpu, seed: number, count: number): string[] {
  return Array.from({ length: count }).flatMap((_, index) => {
    const given = largeCase(seed, index);
    return compareRunners(runners, given, onCpu(given), `seed ${seed}, large graph ${index}`);
  });
}

export function inTf32({ graph, inputs }: Case): Case {
  const made = c.withTensorCores(graph.outputs);
  return { graph: c.createGraph(graph.outputs.map((node) => made.get(node)!)), inputs };
}

/** On tensor cores, results have to be near the CPU's, and the same with any tile. */
export function compareTensorCores(
  { card, runners }: OpenGpu,
  seed: number,
  count: number,
): string[] {
  if (!c.isAmpere(card)) return [];
  return Array.from({ length: count }).flatMap((_, index) => {
    const [given, what] = [largeCase(seed, index), `seed ${seed}, large graph ${index} in TF32`];
    const found = runners[0]!.run(inTf32(given));
    const distances = onCpu(given).map((words, output) => {
      const [near, exact] = [found[output]!, words].map((each) => Array.from(each, c.floatOf)) as [
        number[],
        number[],
      ];
      const norm = (numbers: number[]) =>
        Math.sqrt(numbers.reduce((sum, each) => sum + each ** 2, 0));
      return norm(exact.map((each, at) => each - near[at]!)) / norm(exact);
    });
    const far = distances.every((distance) => distance < 5e-3)
      ? []
      : [`${what} is off by ${distances.join()}`];
    return [...far, ...compareRunners([runners[1]!], inTf32(given), found, what)];
  });
}

/** A product whose sides and depth no tile divides, with each of its tiles, or with one in `stride`. */
export function compareEveryTile(gpu: OpenGpu, seed: number, stride = 1): string[] {
  const { real } = createRandom(seed, 0);
  const product = caseOf([c.matMul(c.input(0, [132, 76]), c.input(1, [76, 132]))], real);
  // The products of these underflow to -0, which the zeros that fill a last turn must not change.
  new Float32Array(product.inputs[0]!.buffer).fill(1e-30, 0, 76);
  const column = new Float32Array(product.inputs[1]!.buffer);
  for (let step = 0; step < 76; step += 1) column[132 * step] = -1e-30;
  return [product, ...(c.isAmpere(gpu.card) ? [inTf32(product)] : [])].flatMap((given) => {
    const [{ variants }] = [...nestsOf(c.compileForGpu(given.graph, gpu))] as [c.GpuNest];
    const runners = variants
      .map(({ name }, tile) => gpu.runnerOf(name, { nextTile: () => tile }))
      .filter((_, tile) => (tile + seed) % stride === 0);
    const isExact = given === product;
    return compareRunners(
      runners,
      given,
      isExact ? onCpu(given) : gpu.runners[0]!.run(given),
      isExact ? 'a product' : 'a product in TF32',
    );
  });
}

/** Returns a line for each problem. */
export async function checkGpu(seed: number, count: number): Promise<string[]> {
  const gpu = await openGpu();
  return [
    ...comparePrimitives(gpu.runners.slice(0, 1)),
    ...findMissedIndices(gpu.runners),
    ...compareRandomGraphs(gpu.runners, seed, count),
    ...compareLargeGraphs(gpu, seed, Math.ceil(count / 3)),
    ...compareTensorCores(gpu, seed, Math.ceil(count / 3)),
    ...compareEveryTile(gpu, seed, Math.ceil(100 / count)),
  ];
}
