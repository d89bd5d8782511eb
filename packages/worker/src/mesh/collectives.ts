/**
 * What the workers of a mesh do together: add gradients (a reduce-scatter, whose second half the coordinator does), and complete weights (an
 * all-gather). Both work in segments, so that the links stay busy: a worker passes on a segment while the next one arrives.
 */
import {
  atOnce,
  checksumOf,
  createFlatPool,
  createTreeSum,
  emptyFlat,
  free,
  isNode,
  notRounded,
  type Rounded,
  roundedInSlice,
  segmentsOf,
  shardsUnder,
  sliceBounds,
  sliceOf,
} from '@lockstep/shared';
import { MissingSlices } from './inbox.ts';
import type { ExchangeOrder, Mesh, SlicesOf } from './mesh.ts';

export interface Segment {
  readonly segment: number;
  readonly flat: Float32Array;
  readonly rounded: Rounded;
  readonly isLast: boolean;
}

/** Segments that are sent at a time. With more, a slow link carries what is not needed yet, and delays what all wait for. */
const segmentsUnderWay = 2;

/** Computes this worker's slice of the sum of all gradients, segment by segment. `own`: the sums that this worker has kept. */
export async function* reduceSlice(
  mesh: Mesh,
  order: ExchangeOrder,
  own: SlicesOf,
  shardCount: number,
): AsyncGenerator<Segment, void, undefined> {
  const { members } = order.exchange;
  const segments = segmentsOf(own.flats[0]!.length, members.length, order.exchange);
  const count = members.length * segments;
  const index = indexIn(order);
  const sums: Promise<Segment>[] = [];
  const reduceSegment = async (segment: number): Promise<Segment> => {
    const partOf = (member: number): number => member * segments + segment;
    const boundsOf = (member: number) => sliceBounds(own.flats[0]!.length, count, partOf(member));
    const roundedFor = (member: number): Rounded => roundedInSlice(boundsOf(member), own.rounded ?? notRounded);
    const { start, end } = boundsOf(index);
    const received = await mesh.exchange({
      ...order,
      segment,
      sendAfter: sums[segment - segmentsUnderWay],
      slicesFor: (member) => ({
        nodes: own.nodes,
        flats: own.flats.map((flat) => sliceOf(flat, count, partOf(member))),
        rounded: roundedFor(member),
      }),
      fits: ({ nodes, lengths }) =>
        nodes.length === lengths.length &&
        nodes.every((node) => isNode(node, shardCount)) &&
        lengths.every((length) => length === end - start),
    });
    const shards = received.flatMap(({ nodes }) => nodes.flatMap((node) => shardsUnder(node, shardCount)));
    if (shards.length !== shardCount || new Set(shards).size !== shardCount) throw new MissingSlices([]);
    const rounded = roundedFor(index);
    const sum = createTreeSum(shardCount, createFlatPool(shardCount), rounded);
    const added: Float32Array[] = [];
    for (const [member, { nodes, flats }] of received.entries())
      for (const [at, node] of nodes.entries()) {
        // Sums are written into what is added, and this worker's own may be needed again: the next WORK can repeat this one.
        const flat = member === index ? flats[at]!.slice() : flats[at]!;
        added.push(flat);
        atOnce(sum.add(node, flat));
      }
    const total = sum.total()!;
    for (const flat of added) if (flat !== total) free(flat);
    return { segment, flat: total, rounded, isLast: segment === segments - 1 };
  };
  for (let segment = 0; segment < segments; segment += 1) sums.push(reduceSegment(segment));
  // If one fails, the others are not awaited.
  for (const sum of sums) sum.catch(() => {});
  for (const sum of sums) yield await sum;
}

export interface Whole {
  readonly length: number;
  readonly checksum: number;
}

/** Completes arrays of weights: the coordinator sends each worker one slice, and the workers exchange them. */
export async function gather(mesh: Mesh, order: ExchangeOrder, expected: readonly Whole[]): Promise<Float32Array[]> {
  const { members } = order.exchange;
  const wholes = expected.map(({ length }) => emptyFlat(length));
  const segments = segmentsOf(Math.max(...expected.map(({ length }) => length)), members.length, order.exchange);
  const gatherSegment = async (segment: number): Promise<void> => {
    /** Returns the part of each array of weights that a member sends in this segment. */
    const slicesOf = (member: number): Float32Array[] =>
      wholes.map((whole) => sliceOf(whole, members.length * segments, member * segments + segment));
    const own = await mesh.own({ ...order, segment });
    await mesh.exchange({
      ...order,
      segment,
      slicesFor: () => own,
      fits: ({ lengths }, member) =>
        lengths.join() ===
        slicesOf(member)
          .map(({ length }) => length)
          .join(),
      memoryFor(member) {
        const slices = slicesOf(member);
        return { take: () => slices.shift()!, give() {} };
      },
    });
    for (const [index, slice] of slicesOf(indexIn(order)).entries()) slice.set(own.flats[index]!);
  };
  await Promise.all(Array.from({ length: segments }, (_, segment) => gatherSegment(segment)));
  if (wholes.some((whole, index) => atOnce(checksumOf(whole)) !== expected[index]!.checksum)) throw new MissingSlices([]);
  return wholes;
}

function indexIn({ fence, exchange }: ExchangeOrder): number {
  return exchange.members.findIndex(({ peer }) => peer === fence.peer);
}
