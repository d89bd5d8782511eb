/** Divides a nest among threads. Each element is still computed by one of them, so no bit changes. */
import { type TiledOp, tileSizeOf } from '../ir/tiling.ts';
import { range, sumOf } from '../graph/shape.ts';
import { foldsIn, footprintOf } from './cycles.ts';

/** For a part of less than `leastCycles`, threads would lose more time at the barrier than they save. */
export function split(op: TiledOp, threads: number, leastCycles: number): TiledOp[] {
  const { nest, places, tiling } = op;
  const { laneLoop, cycles } = tiling;
  const wanted = Math.min(threads, Math.floor(cycles / leastCycles));
  // Two rows may have the same index.
  if (wanted < 2 || laneLoop === -1 || nest.rows !== undefined) return [op];
  const all = [...nest.loops, ...foldsIn(nest).flatMap(({ depth }) => depth)];
  const footprints = places.map((_, pointer) => footprintOf(pointer, all));

  const choices = nest.loops.map(({ count, steps }, loop) => {
    // A part has whole tiles, and two threads should not write to one cache line.
    const tileSize = tileSizeOf(tiling, loop);
    const unit = tileSize * Math.ceil(16 / (tileSize * steps[0]!));
    const size = unit * Math.ceil(count / unit / wanted);
    const share = Math.min(1, size / count);
    // Each thread reads all of what the loop does not move, at about four elements a cycle.
    const read = sumOf(footprints.map((each, pointer) => (steps[pointer] ? each * share : each)));
    return { loop, size, cycles: cycles * share + read / 4 };
  });
  // The outermost loop is often the batch, whose part a thread has just written.
  const { loop, size } = choices.reduce((best, each) =>
    each.cycles < 0.9 * best.cycles ? each : best,
  );
  const { count, steps } = nest.loops[loop]!;
  return range(Math.ceil(count / size)).map((part) => {
    const loops = nest.loops.with(loop, {
      ...nest.loops[loop]!,
      count: Math.min(size, count - part * size),
    });
    return {
      nest: { ...nest, loops },
      tiling,
      places: places.map(({ buffer, offset }, at) => ({
        buffer,
        offset: offset + part * size * steps[at]!,
      })),
    };
  });
}
