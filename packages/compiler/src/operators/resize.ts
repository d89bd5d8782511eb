/** Resizing of images [batch, height, width, channels], one side after the other, and its gradient. */
import { constant, gather, type Node, reshape, scatterAdd } from '../graph/node.ts';
import { sizeOf } from '../graph/shape.ts';
import { apply } from './elementwise.ts';
import { broadcastTo, repeatElements } from './movement.ts';

/**
 * For each pixel along a side of the result, its coordinate in the image. A whole number takes that
 * pixel, and any other interpolates between two.
 */
export type Coordinates = readonly number[];

/** The shape [outer, side, inner] in which rows are looked up along an axis. */
const asTables = (x: Node, axis: number): Node =>
  reshape(x, [sizeOf(x.shape.slice(0, axis)), x.shape[axis]!, sizeOf(x.shape.slice(axis + 1))]);

function neighboursOf(coordinates: Coordinates, outer: number) {
  const { length } = coordinates;
  const indicesOf = (round: (coordinate: number) => number): Node =>
    broadcastTo(constant(Int32Array.from(coordinates, round), [length]), [outer, length]);
  const fractions = Float32Array.from(coordinates, (coordinate) => coordinate % 1);
  return {
    lower: indicesOf(Math.floor),
    upper: indicesOf(Math.ceil),
    fractions: fractions.some(Boolean) ? constant(fractions, [length, 1]) : undefined,
  };
}

function resizeSide(x: Node, axis: number, coordinates: Coordinates): Node {
  const factor = coordinates.length / x.shape[axis]!;
  if (Number.isInteger(factor) && coordinates.every((at, to) => at === Math.floor(to / factor)))
    return repeatElements(x, x.shape.map(() => 1).with(axis, factor));
  const tables = asTables(x, axis);
  const { lower, upper, fractions } = neighboursOf(coordinates, tables.shape[0]!);
  const first = gather(tables, lower);
  const rows =
    fractions === undefined
      ? first
      : apply('fma', apply('subtract', gather(tables, upper), first), fractions, first);
  return reshape(rows, x.shape.with(axis, coordinates.length));
}

function sideGradient(dy: Node, axis: number, coordinates: Coordinates, size: number): Node {
  const rows = asTables(dy, axis);
  const { lower, upper, fractions } = neighboursOf(coordinates, rows.shape[0]!);
  const shareOf = (weights: Node, indices: Node): Node =>
    scatterAdd(apply('multiply', rows, weights), indices, size);
  const sums =
    fractions === undefined
      ? scatterAdd(rows, lower, size)
      : apply('add', shareOf(apply('subtract', 1, fractions), lower), shareOf(fractions, upper));
  return reshape(sums, dy.shape.with(axis, size));
}

export const resize = (x: Node, rows: Coordinates, columns: Coordinates): Node =>
  resizeSide(resizeSide(x, 2, columns), 1, rows);

/** `x` is the image that was resized. */
export const resizeGradient = (dy: Node, x: Node, rows: Coordinates, columns: Coordinates): Node =>
  sideGradient(sideGradient(dy, 1, rows, x.shape[1]!), 2, columns, x.shape[2]!);
