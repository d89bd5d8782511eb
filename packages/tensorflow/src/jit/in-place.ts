/**
 * Computes the shards of a round without tensors. Kernels read weights and inputs where they lie, as in
 * the coordinator's shared memory, and write the gradient where it is needed next.
 *
 * One pass may compute several shards, and add their gradients on the way out. Small shards then cost
 * little more than one batch: each weight is prepared once, and its gradient leaves the plan once.
 */
import { apply, createGraph, input, type Node, repeat, replicate } from '@lockstep/compiler';
import { emptyFlat, foldSums, free } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Source } from '../backend/backend.ts';
import type { BeginPass, InPlaceSession } from '../recording/session.ts';
import { groupParts, join, lengthOf, type PartGroup, rowsOf, sizeOf } from './gradient.ts';
import type { Heap } from './heap.ts';
import { type Engine, loadNodes } from './program.ts';
import type { Bound } from './runtime/executable.ts';
import { createShardForms, type ShardForm } from './shard-forms.ts';
import type { Translation } from './translate.ts';

export interface PhaseNodes {
  /** The parts of the gradient. */
  readonly gradient: readonly Node[];
  /** The loss and the metrics, in a row. */
  readonly scalars: Node;
}

interface Phase extends PhaseNodes {
  readonly translation: Translation;
  /** So many of the first inputs are the same for all shards. */
  readonly weightCount: number;
}

/** About as many cycles as a worker waits for the coordinator's update. */
const waitedCycles = 4e6;

export function openInPlace(
  engine: Engine,
  translation: Translation,
  nodes: PhaseNodes,
  weightCount: number,
): InPlaceSession & { readonly close: () => void } {
  const phase = { ...nodes, translation, weightCount };
  const programs = new Map<string, ReturnType<typeof compileShards>>();
  let known: ReturnType<typeof createShardForms> | undefined;
  const forms = (): ReturnType<typeof createShardForms> =>
    (known ??= createShardForms(
      createGraph(nodes.gradient, translation.program),
      lengthOf(nodes.gradient),
      engine.threads,
    ));
  return {
    joins: (shardCount) => forms().formFor(shardCount) !== undefined,
    compile(shardCount, lateWeights) {
      const form = (shardCount > 1 && forms().formFor(shardCount)) || oneAfterTheOther;
      // An early stage leaves a core to the coordinator, so it needs a second thread.
      const isEarlyOfUse =
        lateWeights.length > 0 &&
        lateWeights.length < weightCount &&
        engine.threads >= 2 * form.teams &&
        forms().isSmall;
      const late = isEarlyOfUse ? lateWeights : undefined;
      const key = `${shardCount} ${late?.join()}`;
      if (!programs.has(key))
        programs.set(key, compileShards(engine, phase, { ...form, shardCount, late }));
      return programs.get(key)!.begin;
    },
    close: () => programs.forEach(({ close }) => close()),
  };
}

const oneAfterTheOther: ShardForm = { teams: 1, isStacked: false };

interface Layout extends ShardForm {
  readonly shardCount: number;
  /** The inputs that an early stage must not read. Undefined if there is none. */
  readonly late: readonly number[] | undefined;
}

const addInTree = (addends: readonly Node[]): Node =>
  foldSums(
    addends.map((flat, index) => ({ node: { level: 0, index }, flat })),
    addends.length,
    (left, right) => apply('add', left, right),
  );

/**
 * The outputs of one team: the scalars of its shards, the sum of each dense range of the gradient, and
 * for each shard the values and the indices of each table's rows.
 */
function describeTeam(
  { gradient, scalars, translation, weightCount }: Phase,
  { shardCount, teams, isStacked }: Layout,
) {
  const count = shardCount / teams;
  const ownCount = translation.inputCount - weightCount;
  const ofOne = [scalars, ...gradient];
  const { outputs, program } =
    count === 1
      ? { outputs: [ofOne], program: translation.program }
      : (isStacked ? replicate : repeat)(
          createGraph(ofOne, translation.program),
          count,
          ({ index, shape }) =>
            index < weightCount
              ? undefined
              : Array.from({ length: count }, (_, shard) => input(index + shard * ownCount, shape)),
        );
  const groups = groupParts(outputs[0]!.slice(1));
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

function compileShards(engine: Engine, phase: Phase, layout: Layout) {
  const { heap } = engine;
  const { translation, weightCount } = phase;
  const { shardCount, teams, late } = layout;
  const { program, nodes, dense, tables, rowSizes, ownInputs } = describeTeam(phase, layout);
  const threads = Math.floor(engine.threads / teams);
  const loaded = loadNodes(engine, { ...translation, program }, nodes, {
    threads,
    copies: teams > 1 ? { count: teams, sharedInputs: weightCount, ownInputs } : undefined,
    early: late && { lateInputs: late, cycles: waitedCycles * (threads - 1) },
  });
  const adder = teams > 1 && dense.length > 0 ? openAdder(engine, dense, teams) : undefined;
  const [length, scalarCount] = [lengthOf(phase.gradient), sizeOf(phase.scalars)];
  const scalars = new Float32Array(shardCount * scalarCount);
  const allRowSizes = Array.from({ length: teams }, () => rowSizes).flat();

  const begin: BeginPass = (given) => {
    const sources = openSources(heap);
    const inputs = [...Array.from<undefined>({ length: weightCount }), ...given.map(sources.bind)];
    const outputs: Bound[] = [];
    const run = loaded.begin(inputs, outputs);
    const bindWeights = (weights: readonly Source[]): void =>
      weights.forEach((each, index) => (inputs[index] = sources.bind(each)));
    function close(): void {
      run.close();
      sources.close();
    }
    return {
      computeEarly(weights) {
        if (loaded.plan.earlyLaunches === 0) return false;
        bindWeights(weights);
        run.computeEarly();
        return true;
      },
      finish(weights, memoryFor) {
        bindWeights(weights);
        const flat = memoryFor(length);
        const sums = dense.map(({ start, end }) => heap.bindArray(flat.subarray(start, end)));
        const { memory: rowMemory, parts: rows } = allocateParts(heap, allRowSizes);
        for (let team = 0; team < teams; team += 1)
          outputs.push(
            heap.bindArray(scalars.subarray(...shareOf(scalars, team, teams))),
            ...(adder?.addendsOf(team) ?? sums),
            ...rows.slice(...shareOf(rows, team, teams)).map(heap.bindArray),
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

/** The start and the end of one of so many equal shares of a list. */
const shareOf = ({ length }: ArrayLike<unknown>, index: number, count: number) =>
  [(index * length) / count, ((index + 1) * length) / count] as const;

/** `rows`: for each shard, the values and the indices of each table. */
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

/** Binds the sources of one pass. A plan has a bool as a float32, so such a tensor is copied. */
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

/** Adds the sums of teams, each of which has arrays for the dense ranges of its gradient. */
function openAdder(engine: Engine, dense: readonly PartGroup[], teams: number) {
  const sizes = dense.map(({ start, end }) => end - start);
  const ofTeams = <T>(make: (team: number) => T): T[] =>
    Array.from({ length: teams }, (_, team) => make(team));
  const { memory, parts } = allocateParts(engine.heap, ofTeams(() => sizes).flat());
  const addends = parts.map(engine.heap.bindArray);
  const nodes = sizes.map((size, range) =>
    join([addInTree(ofTeams((team) => input(team * sizes.length + range, [size])))]),
  );
  const { begin, close } = loadNodes(engine, { program: [], uncovered: [] }, nodes);
  return {
    addendsOf: (team: number): Bound[] => addends.slice(...shareOf(addends, team, teams)),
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
  const parts = sizes.map((size) => memory.subarray(end, (end += roomFor(size))).subarray(0, size));
  return { memory, parts };
}
