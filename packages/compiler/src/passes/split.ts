/** Divides a nest among threads. Each element is still computed by one of them, so no bit changes. */
import { range, sumOf } from '../graph/shape.ts';
import { type TiledOp, tileSizeOf } from '../ir/tiling.ts';
import { foldsIn, footprintOf } from './cycles.ts';

/** Each part makes the lists of calls longer. */
const mostPartsEach = 16;

/**
 * Returns the parts that each thread begins with (`dispatch.ts`). For a share of less than
 * `leastCycles`, threads would lose more time at the barrier than they save.
 */
export function split(op: TiledOp, threads: number, leastCycles: number): TiledOp[][] {
  const { nest, places, tiling } = op;
  const { laneLoop, cycles } = tiling;
  const wanted = Math.min(threads, Math.floor(cycles / leastCycles));
  // Two rows may have the same index.
  if (wanted < 2 || laneLoop === -1 || nest.rows !== undefined) return [[op]];
  // Twice the parts halve the wait for the last one of a slow core, and double the cost of taking them.
  const mostParts = Math.min(
    mostPartsEach,
    Math.ceil(Math.sqrt(cycles / wanted / leastCycles / 2)),
  );
  const all = [...nest.loops, ...foldsIn(nest).flatMap(({ depth }) => depth)];
  const footprints = places.map((_, pointer) => footprintOf(pointer, all));

  const choices = nest.loops.map(({ count, steps }, loop) => {
    // A part has whole tiles, and two threads should not write to one cache line.
    const tileSize = tileSizeOf(tiling, loop);
    const unit = tileSize * Math.ceil(16 / (tileSize * steps[0]!));
    const sizes = range(mostParts).map(
      (less) => unit * Math.ceil(count / unit / wanted / (less + 1)),
    );
    return sizes
      .map((size) => {
        // The busiest thread has so many parts. Only the very last part may be smaller.
        const parts = Math.ceil(count / size / wanted);
        const share = Math.min(parts * size, count - (parts - 1) * (wanted - 1) * size) / count;
        // Each part reads all of what the loop does not move, at about four elements a cycle.
        const read = sumOf(
          footprints.map((each, pointer) => each * (steps[pointer] ? share : parts)),
        );
        // The others may have to wait for one part of a slow core.
        return { loop, size, cycles: cycles * (share + size / count) + read / 4 };
      })
      .reduce((best, each) => (each.cycles < best.cycles ? each : best));
  });
  // The outermost loop is often the batch, whose part a thread has just written.
  const { loop, size } = choices.reduce((best, each) =>
    each.cycles < 0.9 * best.cycles ? each : best,
  );
  const { count, steps } = nest.loops[loop]!;
  const parts = range(Math.ceil(count / size)).map((part): TiledOp => {
    const loops = nest.loops.with(loop, {
      ...nest.loops[loop]!,
      count: Math.min(size, count - part * size),
    });
    return {
      ...op,
      nest: { ...nest, loops },
      places: places.map(({ buffer, offset }, at) => ({
        buffer,
        offset: offset + part * size * steps[at]!,
      })),
    };
  });
  const queueCount = Math.min(wanted, parts.length);
  const startOf = (queue: number): number => Math.floor((queue * parts.length) / queueCount);
  return range(queueCount).map((queue) => parts.slice(startOf(queue), startOf(queue + 1)));
}
