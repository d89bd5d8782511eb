/**
 * The kernel of any nest that is no matrix product. A thread has one result, or a few that share their
 * loads. Neighbouring threads have neighbouring results, so their accesses are coalesced.
 */
import { countOf, type Loop, type NestOp } from '../ir/nest.ts';
import { foldsIn, workOf } from '../passes/cycles.ts';
import { computeResults, splitLoop, unrolled, writeLoops } from './elements.ts';
import type { Index, Offsets } from './indices.ts';
import { beginKernel, type Card, type GpuKernel, type KernelWriter } from './kernel.ts';
import { widestVector } from './memory.ts';

/** A thread gets several results only if that leaves so many threads. A fold has much to wait for. */
const fewestThreads = { withFold: 2 ** 15, withoutFold: 2 ** 12 };
const mostResults = 32;
/** The threads of a `scatterAdd`, each of which reads all indices. */
const scatteringThreads = 2 ** 16;

export function writePlainKernel(op: NestOp, card: Card): GpuKernel {
  const { rows } = op.nest;
  if (rows?.lookup.operation === 'scatterAdd') return writeScatter(op, card);
  const { spread, own } = dealLoops(op, rows?.loops ?? []);
  const { kernel, number } = beginThreads(op, card, countOf(spread));
  const first = kernel.indices.offsetsAt(number, spread, kernel.start());
  if (rows === undefined) storeResults(kernel, unrolled(first, own));
  else {
    const [index] = loadIndices(kernel, [first]);
    const isBad = kernel.writer.compute('p', 'setp.ge.u32', index!, rows.lookup.height);
    storeResults(kernel, unrolled(lookUp(kernel, first, index!, isBad), own));
  }
  return kernel.finish();
}

/** Divides the loops into those that are `spread` over threads, and those that each has for its `own`. */
function dealLoops({ nest }: NestOp, outer: readonly Loop[]): Record<'spread' | 'own', Loop[]> {
  const folds = foldsIn(nest);
  const spread = [...nest.loops];
  const own: Loop[] = [];
  const { pointers, primitives } = workOf(
    nest,
    folds.flatMap(({ operands }) => operands),
  );
  const fewest = fewestThreads[folds.length > 0 ? 'withFold' : 'withoutFold'];
  const mayTake = (count: number): boolean =>
    (countOf(outer) * countOf(spread)) / count >= fewest && countOf(own) * count <= mostResults;
  const last = spread.at(-1);
  if (last !== undefined && last.count % widestVector === 0 && mayTake(widestVector)) {
    const [vectors, lanes] = splitLoop(spread.pop()!, widestVector);
    spread.push(vectors);
    own.push(lanes);
  }
  // The results along such a loop read the same elements, as the points of Winograd's transforms do.
  const largest = pointers.toSorted(
    (a, b) => countMoving(nest.loops, b) - countMoving(nest.loops, a),
  )[0];
  for (const loop of nest.loops.filter(
    ({ steps }) => largest !== undefined && steps[largest] === 0,
  ))
    if (spread.includes(loop) && primitives === 0 && mayTake(loop.count))
      own.unshift(...spread.splice(spread.indexOf(loop), 1));
  return { spread: [...outer, ...spread], own };
}

const countMoving = (loops: readonly Loop[], pointer: number): number =>
  countOf(loops.filter(({ steps }) => steps[pointer] !== 0));

/** Begins a kernel of `count` threads. Each gets its `number`. */
function beginThreads(
  op: NestOp,
  card: Card,
  count: number,
): { kernel: KernelWriter; number: Index } {
  // Small blocks spread few threads over many multiprocessors.
  const threads = count >= 512 * card.multiprocessors ? 256 : 64;
  const kernel = beginKernel(op, card, Math.ceil(count / threads), threads);
  const { indices, writer } = kernel;
  const number = indices.multiplyAdd(kernel.block, threads, kernel.thread);
  const isWanted = indices.isBelow(number, count);
  if (isWanted !== undefined) writer.line('ret', `!${isWanted}`);
  return { kernel, number: indices.clamp(number, count) };
}

function storeResults(kernel: KernelWriter, elements: readonly Offsets[]): void {
  const accesses = elements.map((each) => kernel.accessOf(each, 0));
  kernel.memory.store(kernel.spaceOf(0), accesses, computeResults(kernel, elements));
}

function loadIndices(kernel: KernelWriter, rows: readonly Offsets[]): string[] {
  const { index } = kernel.nest.rows!.lookup.pointers;
  return kernel.memory.load(
    kernel.spaceOf(index),
    rows.map((each) => kernel.accessOf(each, index)),
  );
}

/**
 * Moves the table's pointer to the row of an index, or to the last one if that `isBad`. The report keeps
 * the bad index that lies first in memory: its upper word is the complement of that position.
 */
function lookUp(kernel: KernelWriter, offsets: Offsets, index: string, isBad: string): Offsets {
  const { indices, writer } = kernel;
  const { pointers, height, stride } = kernel.nest.rows!.lookup;
  const position = indices.registerOf(offsets[pointers.index]!);
  const rank = writer.compute('r', 'sub.s32', 2 ** 31 - 1, position);
  kernel.memory.raise(kernel.spaceOf(pointers.report), rank, index, isBad);
  const row = indices.clampRegister(index, height);
  return offsets.with(pointers.table, indices.multiplyAdd(row, stride, offsets[pointers.table]));
}

/**
 * The rows that go to one row of the table have to be added in their order, so atomic additions would not
 * do. The table's rows are dealt to *buckets*. A thread has a few columns of one bucket, goes through
 * all indices, and adds those rows that are its own.
 */
function writeScatter(op: NestOp, card: Card): GpuKernel {
  const { loops, lookup } = op.nest.rows!;
  const inOrder = loops.filter(({ steps }) => steps[0] === 0);
  const tables = loops.filter((loop) => !inOrder.includes(loop));
  const { spread, own } = dealLoops(op, [
    ...tables,
    { count: Math.min(lookup.height, countOf(inOrder)), steps: [] },
  ]);
  const columns = spread.slice(tables.length + 1);
  const most = Math.min(lookup.height, scatteringThreads / countOf([...tables, ...columns]));
  const buckets = 2 ** Math.max(0, Math.floor(Math.log2(most)));
  const { kernel, number } = beginThreads(op, card, buckets * countOf([...tables, ...columns]));
  const { indices, writer } = kernel;
  const [outer, column] = indices.divide(number, countOf(columns));
  const [table, bucket] = indices.divide(outer, buckets);
  const first = indices.offsetsAt(
    column,
    columns,
    indices.offsetsAt(table, tables, kernel.start()),
  );
  writeLoops(indices, inOrder, [first], 8, ([from], inner) => {
    const rows = unrolled(from!, inner);
    loadIndices(kernel, rows).forEach((index, at) => {
      // A negative index keeps its sign, and so belongs to no bucket.
      const wanted = writer.compute('r', 'and.b32', index, 2 ** 31 + buckets - 1);
      writer.when(writer.compute('p', 'setp.eq.u32', wanted, indices.registerOf(bucket)), () => {
        const isBad = writer.compute('p', 'setp.ge.u32', index, lookup.height);
        storeResults(kernel, unrolled(lookUp(kernel, rows[at]!, index, isBad), own));
      });
    });
  });
  return kernel.finish();
}
