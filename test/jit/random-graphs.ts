/** Random graphs of the compiler's operators, on numbers of every kind, and their comparison with the interpreter. */
import * as c from '@lockstep/compiler';
import { elementCount, sequence } from '@lockstep/shared';
import { directConvolutions } from '../../packages/compiler/src/operators/convolution/direct.ts';
import { formulas } from '../../packages/compiler/src/operators/elementwise.ts';
import { type Bindings, loadPlan } from '../../packages/tensorflow/src/jit/runtime/executable.ts';
import type { Processor } from '../../packages/tensorflow/src/jit/runtime/processor.ts';

/** Zeros, denormals, and the ends of float32 and of the ranges that functions treat apart. */
export const oddNumbers = [
  0,
  1e-45,
  1e-39,
  2 ** -126,
  1.5 * 2 ** -126,
  1 - 2 ** -24,
  0.5,
  1,
  1.5,
  2.5,
  87.2,
  88.8,
  2 ** 31,
  3e38,
  Infinity,
]
  .flatMap((each) => [each, -each])
  .concat(Number.NaN);

export interface Case {
  readonly graph: c.Graph;
  readonly inputs: readonly Int32Array[];
}

export function createRandom(seed: number, index: number) {
  const next = sequence(seed, 0, index, 0);
  const below = (count: number) => next() % count;
  const pick = <T>(list: readonly T[]) => list[below(list.length)]!;
  return {
    below,
    pick,
    chance: (share: number) => next() / 2 ** 32 < share,
    real: () => next() / 2 ** 31 - 1,
  };
}

const winograd = c.chooseConvolutions(() => 'winograd');
const direct = directConvolutions();

/** The most elements that a node may work on, since the interpreter is slow. */
const mostWork = 60_000;

export function randomCase(seed: number, index: number): Case {
  const { below, pick, chance, real } = createRandom(seed, index);
  // One odd number spoils a whole sum, so most graphs have none. Some have products near the denormals.
  const [oddShare, scale] = pick([
    [0, 1],
    [0, 1],
    [0, 3],
    [0.002, 1],
    [0.2, 1],
    [0, 2 ** -62],
  ] as const);
  const inputs: Int32Array[] = [];
  const pool: c.Node[] = [];
  const size = () => pick([1, 1, 2, 3, 3, 4, 5, 7, 8, 9, 16, 17, 24, 33, 70]);
  const number = () => (chance(oddShare) ? pick(oddNumbers) : scale * real());
  const given = (words: Int32Array, shape: c.Shape) =>
    chance(0.15) ? c.constant(words, shape) : c.input(inputs.push(words) - 1, shape);

  function fresh(shape: c.Shape) {
    if (elementCount(shape) > mostWork) throw new c.ShapeError();
    return given(new Int32Array(new Float32Array(elementCount(shape)).map(number).buffer), shape);
  }
  function ofShape(shape: c.Shape): c.Node {
    const fitting = pool.filter((node) => elementCount(node.shape) === elementCount(shape));
    return fitting.length > 0 && chance(0.7) ? c.reshape(pick(fitting), shape) : fresh(shape);
  }
  const some = () =>
    pool.length === 0 || chance(0.1)
      ? fresh(Array.from({ length: below(5) }, size))
      : pick(chance(0.7) ? pool.slice(-1) : pool);
  /** Reshapes a node to a random shape of this rank. */
  function withRank(x: c.Node, rank: number) {
    if (x.shape.length === rank && chance(0.8)) return x;
    const shape = Array<number>(rank).fill(1);
    for (let left = elementCount(x.shape), factor = 2; left > 1; factor += 1)
      for (; left % factor === 0; left /= factor) shape[below(rank)]! *= factor;
    return c.reshape(x, shape);
  }
  const indices = (count: number, least: number, height: number) =>
    given(
      new Int32Array(count).map(() => least + below(height - least)),
      [1, count],
    );
  const slidesOver = (sides: c.Shape): c.Slide[] =>
    sides.map((side) => {
      const [taps, stride, dilation] = [1 + below(4), 1 + below(3), chance(0.2) ? 2 : 1];
      const before = chance(0.5) ? 0 : below(taps);
      const positions = Math.max(
        1,
        Math.floor((side + 2 * before - (taps - 1) * dilation - 1) / stride) + 1,
      );
      return { size: side, positions, taps, stride, dilation, before };
    });
  const positionsOf = (slides: c.Slide[]) => slides.map((each) => each.positions);
  const borders = (x: c.Node, most: (side: number) => number) =>
    x.shape.map((side) =>
      chance(0.5) ? ([0, 0] as const) : ([below(most(side)), below(most(side))] as const),
    );

  function elementwise(x: c.Node) {
    const name = pick(Object.keys(formulas)) as c.ElementwiseName;
    // Operators on integers read the bits of a NaN, which differ between processors.
    if (/^to(Int|Float)$|Ints$/.test(name))
      return c.apply('toFloat', c.apply('multiplyInts', c.apply('toInt', x), c.apply('toInt', 3)));
    const count = formulas[name].steps.filter((step) => 'parameter' in step).length;
    const other = () =>
      chance(0.2) ? number() : ofShape(x.shape.map((side) => (chance(0.3) ? 1 : side)));
    return c.apply(name, ...Array.from({ length: count - 1 }, other).toSpliced(below(count), 0, x));
  }
  function product(x: c.Node) {
    const a = withRank(x, pick([2, 2, 3, 4]));
    const [transposesA, transposesB] = [chance(0.3), chance(0.3)];
    const sides = [a.shape.at(transposesA ? -2 : -1)!, size()];
    const batch = a.shape.slice(below(3), -2).map((side) => (chance(0.3) ? 1 : side));
    const shape = [...batch, ...(transposesB ? sides.toReversed() : sides)];
    const one = () => c.matMul(a, ofShape(shape), transposesA, transposesB);
    return chance(0.25) ? c.apply('add', one(), c.apply('add', one(), one())) : one();
  }
  function convolution(given: c.Node) {
    const image = withRank(given, pick([3, 4, 4, 5]));
    const channels = image.shape.at(-1)!;
    const [groups, ins, outs] = chance(0.3) ? [channels, 1, 1 + below(2)] : [1, channels, size()];
    const x = c.reshape(image, [...image.shape.slice(0, -1), groups, ins]);
    const slides = slidesOver(image.shape.slice(1, -1));
    const filter = () => ofShape([...slides.map(({ taps }) => taps), groups, ins, outs]);
    const dy = () => ofShape([x.shape[0]!, ...positionsOf(slides), groups, outs]);
    // At these sizes, Winograd's algorithm would never be chosen.
    const suitsWinograd = groups === 1 && slides.every(({ dilation }) => dilation === 1);
    const { convolve, filterGradient, inputGradient } = pick([
      direct,
      c.chooseConvolutions(),
      suitsWinograd ? winograd : direct,
    ]);
    return pick([
      () => convolve(x, filter(), slides),
      () => filterGradient(x, dy(), slides),
      () => inputGradient(dy(), filter(), slides),
    ])();
  }
  function pooling(given: c.Node) {
    const x = withRank(given, 4);
    const tiled = (side: number): c.Slide => {
      const taps = side % 2 === 0 ? 2 : 1;
      return { size: side, positions: side / taps, taps, stride: taps, dilation: 1, before: 0 };
    };
    const slides = chance(0.4) ? x.shape.slice(1, 3).map(tiled) : slidesOver(x.shape.slice(1, 3));
    const y = c.maxPool(x, slides);
    return pick([
      () => y,
      () => c.averagePool(x, slides),
      () => c.maxPoolGradient(ofShape(y.shape), x, y, slides),
      () => c.sumPoolGradient(ofShape(y.shape), slides),
    ])();
  }
  function resizing(given: c.Node) {
    const x = withRank(given, 4);
    const [rows, columns] = [1, 2].map((axis) =>
      Array.from({ length: 1 + below(9) }, () => below(1 + 4 * (x.shape[axis]! - 1)) / 4),
    ) as [number[], number[]];
    const y = c.resize(x, rows, columns);
    return chance(0.5) ? y : c.resizeGradient(ofShape(y.shape), x, rows, columns);
  }
  const axesOf = (x: c.Node) => [...x.shape.keys()].filter(() => chance(0.5));
  const operators: ((x: c.Node) => c.Node)[] = [
    ...Array<typeof elementwise>(9).fill(elementwise),
    product,
    product,
    convolution,
    convolution,
    pooling,
    resizing,
    (x) =>
      c.reduce(
        pick([c.reducers.sum, c.reducers.sum, c.reducers.max, c.reducers.min]),
        x,
        axesOf(x),
      ),
    (x) => c.mean(x, axesOf(x)),
    (x) => c.softmax(withRank(x, 2)),
    (x) => withRank(x, 1 + below(4)),
    (x) =>
      c.transpose(
        x,
        [...x.shape.keys()].reduce<number[]>(
          (order, axis) => order.toSpliced(below(axis + 1), 0, axis),
          [],
        ),
      ),
    (x) => c.reverse(x, axesOf(x)),
    (x) => {
      const steps = x.shape.map(() => pick([1, 1, 2]));
      const start = x.shape.map((side) => below(Math.ceil(side / 2)));
      return c.slice(
        x,
        start,
        x.shape.map((side, axis) => Math.ceil((side - start[axis]!) / steps[axis]!)),
        steps,
      );
    },
    (x) =>
      c.tile(
        x,
        x.shape.map(() => pick([1, 1, 2, 3])),
      ),
    (x) =>
      c.pad(
        x,
        borders(x, () => 3),
        number(),
      ),
    (x) =>
      c.mirrorPad(
        x,
        borders(x, (side) => Math.min(3, side)),
        chance(0.5),
      ),
    (given) => {
      const x = withRank(given, 1 + below(3));
      const axis = below(x.shape.length);
      return c.concat([ofShape(x.shape), x, ofShape(x.shape.with(axis, size()))], axis);
    },
    (given) => {
      const tables = withRank(given, 3);
      const count = size();
      return c.gather(
        tables,
        c.broadcastTo(indices(count, 0, tables.shape[1]!), [tables.shape[0]!, count]),
      );
    },
    (given) => {
      const [rows, height] = [withRank(given, 3), size()];
      return c.scatterAdd(
        rows,
        c.broadcastTo(indices(rows.shape[1]!, -1, height), rows.shape.slice(0, 2)),
        height,
      );
    },
    (x) => c.external(elementCount(x.shape), [x, c.apply('negate', ofShape(x.shape))], x.shape),
  ];

  const known = new Set<c.Node>();
  for (const length = 2 + below(14); pool.length < length;)
    try {
      const node = pick(operators)(some());
      const added = c.createGraph([node]).nodes.filter((each) => !known.has(each));
      if (added.some(({ shape }) => elementCount(shape) > mostWork)) continue;
      for (const each of added) known.add(each);
      pool.push(node);
    } catch (error) {
      if (!(error instanceof c.ShapeError)) throw error;
    }
  const outputs = [pool.at(-1)!, ...pool.filter(() => chance(0.2))];
  return { graph: c.createGraph(outputs, pool), inputs };
}

/** What the external nodes of these graphs compute. Their id is their size. */
const interleaved = ([even, odd]: readonly Int32Array[]) =>
  even!.map((word, at) => (at % 2 === 0 ? word : odd!.at(-at)!));

export const externalsOf =
  (calls: Processor['calls']): NonNullable<Bindings['callExternal']> =>
  (size, operands, result) => {
    const read = operands.map((operand) => {
      const words = new Int32Array(new ArrayBuffer(4 * size));
      return (calls.copy(calls.addressOf(words), operand(), words.byteLength), words);
    });
    const [words] = read as [Int32Array<ArrayBuffer>];
    words.set(interleaved(read));
    calls.copy(result(), calls.addressOf(words), words.byteLength);
  };

/** So many of the plans that were run had an early stage. */
export const earlyStages = { count: 0 };

/**
 * Runs a plan with guards before and behind each output, and fails if one has changed. An early stage gets
 * neither the late inputs nor the outputs. Of several copies, the last gets the case's inputs, and the others
 * get theirs reversed.
 */
export function runCompiled(
  { graph, inputs }: Case,
  { calls }: Processor,
  options: c.CompileOptions,
): Int32Array[] {
  const [guard, guardSize] = [0x7f_ba_db_ad, 32];
  const guarded = (size: number) =>
    new Int32Array(size + 2 * guardSize).fill(guard).subarray(guardSize, -guardSize);
  const bind = (words: Int32Array) => ({
    address: () => calls.addressOf(words),
    size: words.length,
  });
  const { count = 1, sharedInputs = 0 } = options.copies ?? {};
  const own = inputs.slice(sharedInputs);
  const copies = options.copies && { ...options.copies, ownInputs: own.length };
  const plan = c.compile(graph, { ...options, copies });
  const given = [
    ...inputs.slice(0, sharedInputs),
    ...Array.from({ length: count - 1 }, () => own.map((words) => words.toReversed())).flat(),
    ...own,
  ].map(bind);
  const outputs = plan.outputSizes.map(guarded);
  const bound = {
    inputs: given.map((each, at) => (options.early?.lateInputs.includes(at) ? undefined : each)),
    outputs: [] as typeof given,
  };
  const executable = loadPlan(calls, plan);
  const run = executable.begin({
    ...bound,
    callExternal: externalsOf(calls),
  });
  try {
    run.computeEarly();
    earlyStages.count += Math.min(1, plan.earlyLaunches);
    Object.assign(bound.inputs, given);
    bound.outputs.push(...outputs.map(bind));
    run.compute();
  } finally {
    run.close();
    executable.close();
  }
  for (const { buffer } of outputs) {
    const all = new Int32Array(buffer);
    if (
      ![...all.subarray(0, guardSize), ...all.subarray(-guardSize)].every((word) => word === guard)
    )
      throw new Error('a kernel wrote beyond its output');
  }
  return outputs.slice(-graph.outputs.length);
}

export const interpreted = ({ graph, inputs }: Case) =>
  c.interpret(graph, inputs, (_, operands) => interleaved(operands));

/** Describes the first element whose bits differ. All NaNs count as one. */
export function findDifference(
  found: readonly Int32Array[],
  wanted: readonly Int32Array[],
): string | undefined {
  for (const [output, words] of wanted.entries()) {
    const at = words.findIndex(
      (word, index) => !Object.is(c.floatOf(word), c.floatOf(found[output]![index]!)),
    );
    if (at !== -1)
      return `element ${at} of output ${output} is ${c.floatOf(found[output]![at]!)}, not ${c.floatOf(words[at]!)}`;
  }
  return undefined;
}

/** Ways to compile that must change no bit. Other tunings give other tiles, blocks and packed factors: at a negative cost, each depth is taken in blocks. */
export function variantsOf({ target }: Processor): c.CompileOptions[] {
  const packsFrom = { depth: 2, step: 2, uses: 2 };
  const small = {
    registers: 9,
    cacheSize: 300,
    shortestDepthBlock: 2,
    resumeCycles: -100,
    packsFrom,
  };
  return [
    { target },
    {
      target: { ...target, ...small },
      threads: 3,
      leastCycles: 0.01,
      early: { lateInputs: [1], cycles: 400 },
    },
    {
      target: { ...target, registers: 13, cacheSize: 32, shortestDepthBlock: 5, packsFrom },
      threads: 2,
      leastCycles: 1,
      pausesAfter: [0, 1],
      copies: { count: 2, sharedInputs: 1, ownInputs: 0 },
    },
  ];
}

/** One way to compile and run a case. */
export interface Runner {
  readonly name: string;
  readonly run: (given: Case) => Int32Array[];
}

/** Each processor, with each of its variants. */
export const runnersOf = (processors: readonly Processor[]): Runner[] =>
  processors.flatMap((processor) =>
    variantsOf(processor).map((options, variant) => ({
      name: `${processor.instructionSet}, variant ${variant}`,
      run: (given) => runCompiled(given, processor, options),
    })),
  );

/** Returns a line for each runner whose result is not the wanted one. */
export function compareRunners(
  runners: readonly Runner[],
  given: Case,
  wanted: readonly Int32Array[],
  what: string,
): string[] {
  return runners.flatMap(({ name, run }) => {
    try {
      const difference = findDifference(run(given), wanted);
      return difference === undefined ? [] : `${what}, ${name}: ${difference}`;
    } catch (error) {
      return `${what}, ${name}: ${(error as Error).stack}`;
    }
  });
}

/** Returns a line for each graph that some runner computes differently from the interpreter. */
export function compareRandomGraphs(
  runners: readonly Runner[],
  seed: number,
  count: number,
  first = 0,
): string[] {
  return Array.from({ length: count }, (_, index) => first + index).flatMap((index) => {
    const given = randomCase(seed, index);
    return compareRunners(runners, given, interpreted(given), `seed ${seed}, graph ${index}`);
  });
}

/** Returns a line for each lookup of a bad index that does not end as in the interpreter. */
export function findMissedIndices(runners: readonly Runner[]): string[] {
  const [rows, indices] = [c.input(0, [1, 3, 20]), c.input(1, [1, 3])];
  const outcomeOf = (compute: () => Int32Array[]) => {
    try {
      return compute().join();
    } catch (error) {
      if (error instanceof c.IndexOutOfRange) return error.message;
      throw error;
    }
  };
  const cases = [c.gather(rows, indices), c.scatterAdd(rows, indices, 3)].flatMap((node) =>
    [3, -1, 2 ** 31 - 1, -(2 ** 31), 2 ** 30].map((index) => ({
      graph: c.createGraph([node]),
      inputs: [new Int32Array(60).fill(0x3f_80_00_00), Int32Array.of(2, index, 0)],
    })),
  );
  return cases.flatMap((given) =>
    runners.flatMap(({ name, run }) => {
      const wanted = outcomeOf(() => interpreted(given));
      const found = outcomeOf(() => run(given));
      return found === wanted ? [] : `${name}: ${found}, not ${wanted}`;
    }),
  );
}
