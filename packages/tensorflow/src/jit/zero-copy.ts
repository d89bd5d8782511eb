/**
 * Zero-copy passes, which the interfaces call "in place": shards are computed without tensors. Kernels
 * read weights and inputs where they lie, as in the coordinator's shared memory, and write the gradient
 * where it is needed next. On a GPU, those are tensors in its memory, or else copies.
 *
 * One pass may compute several shards, and add their gradients on the way out. Small shards then cost
 * little more than one batch: each weight is prepared once, and its gradient leaves the plan once.
 */
import { apply, createGraph, input, type Node, repeat, replicate } from '@lockstep/compiler';
import { emptyFlat, foldSums, free, type Tensor } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Source } from '../backend/backend.ts';
import type { BeginPass, ZeroCopySession } from '../recording/session.ts';
import { checkingOnCpu, type CompiledShards, isQuickOnCpu } from './check-on-cpu.ts';
import { groupParts, join, lengthOf, type PartGroup, rowsOf, sizeOf } from './gradient.ts';
import type { Heap } from './heap.ts';
import { type Engine, loadNodes } from './program.ts';
import type { Bound, Run } from './runtime/executable.ts';
import { createGpuShardForms, createShardForms, type ShardForm } from './shard-forms.ts';
import type { Translation } from './translate.ts';

export interface PhaseNodes {
  /** The parts of the gradient. */
  readonly gradient: readonly Node[];
  /** The loss and the metrics, in a row. */
  readonly scalars: Node;
}

interface Phase extends PhaseNodes {
  readonly translation: Translation;
  /** The number of inputs that are weights. They come first, and all shards share them. */
  readonly weightCount: number;
}

/** About as many cycles as a worker waits for the coordinator's update. */
const waitedCycles = 4e6;

export function openZeroCopy(
  engine: Engine,
  translation: Translation,
  nodes: PhaseNodes,
  weightCount: number,
): ZeroCopySession & { readonly close: () => void } {
  const phase = { ...nodes, translation, weightCount };
  const programs = new Map<string, CompiledShards>();
  const { gpu } = engine;
  let known: ReturnType<typeof createShardForms> | undefined;
  function forms(): ReturnType<typeof createShardForms> {
    if (known !== undefined) return known;
    const [graph, length] = [
      createGraph(nodes.gradient, translation.program),
      lengthOf(nodes.gradient),
    ];
    known = gpu
      ? createGpuShardForms(graph, length, gpu.freeBytes())
      : createShardForms(graph, length, engine.threads);
    return known;
  }
  return {
    joins: (shardCount) => forms().formFor(shardCount) !== undefined,
    compile(shardCount, lateWeights) {
      const chosen = shardCount > 1 ? forms().formFor(shardCount) : undefined;
      const form = chosen ?? oneAfterTheOther;
      // An early stage leaves a core to the coordinator, so it needs a second thread.
      const isEarlyOfUse =
        lateWeights.length > 0 &&
        lateWeights.length < weightCount &&
        (gpu !== undefined || engine.threads >= 2 * form.threadGroups) &&
        forms().isSmall;
      const late = isEarlyOfUse ? lateWeights : undefined;
      const key = `${shardCount} ${late?.join()}`;
      if (!programs.has(key)) {
        const layout = { ...form, shardCount, late, isDense: gpu !== undefined };
        const compileOn = (each: Engine): CompiledShards => compileShards(each, phase, layout);
        const isChecked =
          programs.size === 0 && gpu?.refuse !== undefined && isQuickOnCpu(nodes.gradient);
        programs.set(key, isChecked ? checkingOnCpu(engine, compileOn) : compileOn(engine));
      }
      return programs.get(key)!.begin;
    },
    close: () => programs.forEach(({ close }) => close()),
  };
}

const oneAfterTheOther: ShardForm = { threadGroups: 1, isStacked: false };

interface Layout extends ShardForm {
  readonly shardCount: number;
  /** The inputs that the early stage must not read. Undefined for a plan without an early stage. */
  readonly late: readonly number[] | undefined;
  /** Whether the gradients of large embeddings are whole tables too. */
  readonly isDense: boolean;
}

const addInTree = (addends: readonly Node[]): Node =>
  foldSums(
    addends.map((flat, index) => ({ node: { level: 0, index }, flat })),
    addends.length,
    (left, right) => apply('add', left, right),
  );

/**
 * Builds the graph that one thread group runs, for its `shardCount / threadGroups` shards. All groups
 * run this one graph, each on its own shards, and `openAdder` adds their dense sums.
 *
 * Its inputs are the weights, which all shards share, and then the other inputs of one shard after
 * the other. `ownInputs` counts the latter. The gradient has a part for each parameter. The part of a
 * large embedding is a table, which stays sparse, and neighbouring other parts form one dense range.
 * `dense` and `tables` give their bounds in the flat gradient. `nodes` has the outputs, in this order:
 *
 * 1. one array with the scalars (loss and metrics) of the first shard, then of the second, and so on;
 * 2. one array for each dense range, which is the sum over the shards;
 * 3. for each shard, and within it for each table, two arrays: the rows' values, and their ids.
 *    `rowSizes` has the lengths of these arrays.
 *
 * Invariant: the shards are added in the summation tree, so the bits are those of single passes.
 *
 * Example: 4 shards and 2 thread groups, so 2 shards a group. A shard has 2 inputs and 3 scalars. The
 * gradient has parts of 6 and 2 elements, a table of 40,000 in which a shard looks up 5 rows of 4, and
 * a part of 7. Then `ownInputs` is 4, `dense` is [0, 8) and [40008, 40015), and the outputs have the
 * lengths 6;  8, 7;  20, 5, 20, 5.
 */
function describeThreadGroup(
  { gradient, scalars, translation, weightCount }: Phase,
  { shardCount, threadGroups, isStacked, isDense }: Layout,
) {
  const count = shardCount / threadGroups;
  const ownCount = translation.inputCount - weightCount;
  const ofOne = [scalars, ...gradient];
  /** The inputs that take the place of one in each shard. Undefined for a weight, which they share. */
  const inputsOfShards: Parameters<typeof repeat>[2] = ({ index, shape }) =>
    index < weightCount
      ? undefined
      : Array.from({ length: count }, (_, shard) => input(index + shard * ownCount, shape));
  const forSeveralShards = isStacked ? replicate : repeat;
  const { outputs, program } =
    count === 1
      ? { outputs: [ofOne], program: translation.program }
      : forSeveralShards(createGraph(ofOne, translation.program), count, inputsOfShards);
  const groups = groupParts(outputs[0]!.slice(1), !isDense);
  const dense = groups.filter(({ isSparse }) => !isSparse);
  const tables = groups.filter(({ isSparse }) => isSparse);
  const sumOf = (part: number): Node => addInTree(outputs.map((nodes) => nodes[1 + part]!));
  const rows = outputs.flatMap((nodes) =>
    tables.flatMap(({ parts }) => rowsOf(nodes[1 + parts[0]!]!)),
  );
  return {
    program,
    nodes: [
      join(outputs.map(([first]) => first!)),
      ...dense.map(({ parts }) => join(parts.map(sumOf))),
      ...rows,
    ],
    dense,
    tables,
    rowSizes: rows.map(sizeOf),
    ownInputs: count * ownCount,
  };
}

function compileShards(engine: Engine, phase: Phase, layout: Layout): CompiledShards {
  const { heap } = engine;
  const { translation, weightCount } = phase;
  const { shardCount, threadGroups, late } = layout;
  const { program, nodes, dense, tables, rowSizes, ownInputs } = describeThreadGroup(phase, layout);
  const threads = Math.floor(engine.threads / threadGroups);
  const loaded = loadNodes(engine, { ...translation, program }, nodes, {
    threads,
    isTuned: true,
    copies:
      threadGroups > 1 ? { count: threadGroups, sharedInputs: weightCount, ownInputs } : undefined,
    early: late && { lateInputs: late, cycles: waitedCycles * (threads - 1) },
  });
  const adder =
    threadGroups > 1 && dense.length > 0 ? openAdder(engine, dense, threadGroups) : undefined;
  const length = lengthOf(phase.gradient);
  const scalarCount = sizeOf(phase.scalars);
  const scalars = new Float32Array(shardCount * scalarCount);
  const allRowSizes = Array.from({ length: threadGroups }, () => rowSizes).flat();

  const begin: BeginPass = (given) => {
    const sources = openSources(heap);
    const inputs = [...Array.from<undefined>({ length: weightCount }), ...given.map(sources.bind)];
    const outputs: Bound[] = [];
    const run = loaded.begin(inputs, outputs);
    function bindWeights(weights: readonly Source[]): void {
      for (const [index, weight] of weights.entries()) inputs[index] = sources.bind(weight);
    }
    function close(): void {
      run.close();
      sources.close();
    }
    return {
      computeEarly(weights) {
        if (!loaded.hasEarlyStage) return false;
        bindWeights(weights);
        run.computeEarly();
        return true;
      },
      launch(weights) {
        bindWeights(weights);
        return computeIntoTensors(engine, run, outputs, [scalars.length, length]);
      },
      finish(weights, memoryFor) {
        bindWeights(weights);
        const flat = memoryFor(length);
        const sums = dense.map(({ start, end }) => heap.bindArray(flat.subarray(start, end)));
        const { memory: rowMemory, parts: rows } = allocateParts(heap, allRowSizes);
        for (let threadGroup = 0; threadGroup < threadGroups; threadGroup += 1)
          outputs.push(
            heap.bindArray(scalars.subarray(...shareOf(scalars, threadGroup, threadGroups))),
            ...(adder?.addendsOf(threadGroup) ?? sums),
            ...rows.slice(...shareOf(rows, threadGroup, threadGroups)).map(heap.bindArray),
          );
        run.compute();
        close();
        adder?.add(sums);
        return {
          flat,
          rowMemory,
          tables: findAddends(tables, rows, shardCount),
          scalars: Array.from({ length: shardCount }, (_, shard) =>
            scalars.slice(...shareOf(scalars, shard, shardCount)),
          ),
        };
      },
      close,
    };
  };
  return { begin, close: () => [loaded, adder].forEach((each) => each?.close()) };
}

/** Binds the two outputs of a GPU's pass to new tensors of these lengths, and computes them. */
function computeIntoTensors(
  { gpu, heap }: Engine,
  run: Run,
  outputs: Bound[],
  lengths: readonly number[],
): Record<'scalars' | 'sum', Tensor> {
  const results: Tensor[] = [];
  try {
    for (const length of lengths) results.push(gpu!.allocate(length));
    outputs.push(...results.map(heap.bind));
    run.compute();
    return { scalars: results[0]!, sum: results[1]! };
  } catch (error) {
    for (const tensor of results) tensor.dispose();
    throw error;
  }
}

/** Cuts a list into `count` equal shares, and returns the start and the end of share `index`. */
const shareOf = ({ length }: ArrayLike<unknown>, index: number, count: number) =>
  [(index * length) / count, ((index + 1) * length) / count] as const;

/** Sorts sparse gradients by table. `rows` has, shard by shard, the values and the ids of each table. */
const findAddends = (tables: readonly PartGroup[], rows: readonly Float32Array[], count: number) =>
  tables.map(({ start, end }, table) => ({
    start,
    end,
    addends: Array.from({ length: count }, (_, shard) => {
      const at = 2 * (shard * tables.length + table);
      const { buffer, byteOffset, length } = rows[at + 1]!;
      return { values: rows[at]!, rows: new Int32Array(buffer, byteOffset, length) };
    }),
  }));

/** Binds the sources of one pass. Generated code reads booleans as float32, so those are converted. */
function openSources(heap: Heap) {
  const copies: TensorInfo[] = [];
  return {
    bind(source: Source): Bound {
      if (!('dataId' in source)) return heap.bindArray(source);
      if (source.dtype !== 'bool') return heap.bind(source);
      copies.push(heap.convert(source, 'float32'));
      return heap.bind(copies.at(-1)!);
    },
    close: (): void => copies.splice(0).forEach(heap.release),
  };
}

/** Adds the sums of thread groups, each of which has arrays for the dense ranges of its gradient. */
function openAdder(engine: Engine, dense: readonly PartGroup[], threadGroups: number) {
  const sizes = dense.map(({ start, end }) => end - start);
  const ofThreadGroups = <T>(make: (threadGroup: number) => T): T[] =>
    Array.from({ length: threadGroups }, (_, threadGroup) => make(threadGroup));
  const { memory, parts } = allocateParts(engine.heap, ofThreadGroups(() => sizes).flat());
  const addends = parts.map(engine.heap.bindArray);
  const nodes = sizes.map((size, range) =>
    join([
      addInTree(ofThreadGroups((threadGroup) => input(threadGroup * sizes.length + range, [size]))),
    ]),
  );
  const { begin, close } = loadNodes(engine, { program: [], uncovered: [] }, nodes);
  return {
    addendsOf: (threadGroup: number): Bound[] =>
      addends.slice(...shareOf(addends, threadGroup, threadGroups)),
    add(sums: readonly Bound[]): void {
      const run = begin(addends, sums);
      try {
        run.compute();
      } finally {
        run.close();
      }
    },
    close(): void {
      close();
      free(memory);
    },
  };
}

/** The elements of a cache line. */
const lineLength = 16;
const noMemory = { memory: new Float32Array(0), parts: [] };

/** Cuts arrays of these sizes from one new memory. Each begins at a cache line. */
function allocateParts({ calls }: Heap, sizes: readonly number[]) {
  if (sizes.length === 0) return noMemory;
  const roomFor = (size: number): number => Math.ceil(size / lineLength) * lineLength;
  const memory = emptyFlat(sizes.reduce((sum, size) => sum + roomFor(size), lineLength));
  const first = calls.addressOf(memory) / 4;
  let end = roomFor(first) - first;
  const parts = sizes.map((size) => {
    const start = end;
    end += roomFor(size);
    return memory.subarray(start, start + size);
  });
  return { memory, parts };
}
