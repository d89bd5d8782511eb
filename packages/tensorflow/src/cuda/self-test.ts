/** Small graphs with which a GPU proves, before it trains, that it computes what the interpreter defines. */
import {
  apply,
  chooseConvolutions,
  constant,
  createGraph,
  floatOf,
  gather,
  type Graph,
  input,
  interpret,
  matMul,
  type Node,
  reduce,
  reducers,
  scatterAdd,
} from '@lockstep/compiler';
import { sequence } from '@lockstep/shared';

/** Computes the outputs of a graph on the GPU. */
export type RunGraph = (graph: Graph, inputs: readonly Int32Array[]) => Int32Array[];

export interface Verdict {
  /** In words, a result that is wrong. */
  readonly difference?: string;
  /** The card's results at the edge of underflow, if they are not a CPU's. */
  readonly underflow?: string;
}

const wordsOf = (numbers: readonly number[]): Int32Array =>
  new Int32Array(Float32Array.from(numbers).buffer);

/** No product or quotient of two of these lies at the edge of underflow. */
const odd = [0, 1e-39, 2 ** -126, 0.3, 1, 2.5, 87.2, 2 ** 31, 3e38, Infinity]
  .flatMap((each) => [each, -each])
  .concat(Number.NaN);

/** Every primitive on all pairs of odd numbers, and every kind of kernel. */
function everyKernel(): { graph: Graph; inputs: Int32Array[]; names: string[] } {
  const next = sequence(0, 0, 0, 0);
  const random = (length: number): Int32Array =>
    wordsOf(Array.from({ length }, () => next() / 2 ** 31 - 1));
  const [a, b] = [input(0, [odd.length, 1]), input(0, [odd.length])];
  const [image, filter] = [input(1, [1, 3, 3, 1, 4]), input(2, [3, 3, 1, 4, 9])];
  const matrix = input(3, [1, 18, 12]);
  const slides = [0, 1].map(() => ({
    size: 3,
    positions: 3,
    taps: 3,
    stride: 1,
    dilation: 1,
    before: 1,
  }));
  const rows = constant(Int32Array.of(17, 3, 0, 3), [1, 4]);
  const outputs: Record<string, Node> = {
    'a sum and a difference': apply('subtract', apply('add', a, b), b),
    'a product': apply('multiply', a, b),
    'a quotient': apply('divide', a, b),
    'a power': apply('pow', a, b),
    'a root, rounded': apply('round', apply('sqrt', apply('maximum', a, b))),
    'integer arithmetic': apply(
      'toFloat',
      apply('multiplyInts', apply('toInt', a), apply('toInt', apply('floor', b))),
    ),
    'a convolution': chooseConvolutions(() => 'direct').convolve(image, filter, slides),
    'a matrix product': apply('tanh', matMul(matrix, matrix, true)),
    'a reduction': reduce(reducers.sum, matrix, [1, 2]),
    'a lookup and its gradient': scatterAdd(gather(matrix, rows), rows, 18),
  };
  return {
    graph: createGraph(Object.values(outputs)),
    inputs: [wordsOf(odd), random(36), random(324), random(216)],
    names: Object.keys(outputs),
  };
}

/**
 * Results just below the least normal number, which round up to it in some ways of rounding and not in
 * others. IEEE 754 leaves that open, and no flag chooses it.
 */
function edgeOfUnderflow(): { graph: Graph; inputs: Int32Array[] } {
  const [a, b] = [input(0, [3]), input(1, [3])];
  const graph = createGraph([
    apply('multiply', a, b),
    apply('fma', a, b, 0),
    apply('divide', a, apply('divide', 1, b)),
  ]);
  const least = 2 ** -126;
  return {
    graph,
    inputs: [
      wordsOf([2 * least * (1 - 2 ** -24), least * (1 + 2 ** -23), least * (1 + 3 * 2 ** -14)]),
      wordsOf([0.5, 1 - 2 ** -23, 1 - 3 * 2 ** -14 + 2 ** -23]),
    ],
  };
}

export function testCard(run: RunGraph): Verdict {
  const { graph, inputs, names } = everyKernel();
  const found = run(graph, inputs);
  for (const [output, words] of interpret(graph, inputs).entries()) {
    const [given, wanted] = [found[output]!, words].map((each) => Array.from(each, floatOf)) as [
      number[],
      number[],
    ];
    const at = wanted.findIndex((number, index) => !Object.is(number, given[index]));
    if (at !== -1)
      return { difference: `${names[output]} gives ${given[at]} instead of ${wanted[at]}` };
  }
  const edge = edgeOfUnderflow();
  const underflow = run(edge.graph, edge.inputs).join();
  return underflow === interpret(edge.graph, edge.inputs).join() ? {} : { underflow };
}
