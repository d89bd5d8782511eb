/**
 * A large answer stays with its worker and is fetched in segments, each copied straight into the
 * buffer where it will be summed. ZeroMQ delivers only whole messages, so otherwise a gradient of 1
 * GB would be in memory twice, and reading it would block the event loop.
 */
import {
  atOnce,
  copyTo,
  encode,
  type Fetch as FetchMessage,
  free,
  type Frames,
  packedPart,
  type PeerId,
  type Pieces,
  type Result,
  type SegmentMessage,
  splitFence,
} from '@lockstep/shared';

export interface FetchesOptions {
  readonly send: (peer: PeerId, frames: Frames) => void;
  readonly release: (flat: Float32Array) => void;
  readonly segmentBytes?: number | undefined;
}

type Span = Pick<FetchMessage, 'flat' | 'start' | 'bytes'>;

interface Fetch {
  readonly result: Result;
  readonly flats: readonly Float32Array[];
  /**
   * All parts of a worker's long answer, in the order in which they are asked for, and so arrive.
   */
  readonly spans: readonly Span[];
  asked: number;
  arrived: number;
}

/**
 * How many segments are on their way at any time: with 4 MiB each, as much as a link of 10 Gb/s
 * carries in 27 ms.
 */
const segmentsUnderWay = 8;

export type Fetches = ReturnType<typeof createFetches>;

export function createFetches({ send, release, segmentBytes = 4 * 1024 * 1024 }: FetchesOptions) {
  const fetches = new Map<PeerId, Fetch>();

  function drop(peer: PeerId): void {
    fetches.get(peer)?.flats.forEach(release);
    fetches.delete(peer);
  }

  function ask(peer: PeerId, fetch: Fetch): void {
    const { fence, rest } = splitFence(fetch.result);
    for (
      ;
      fetch.asked < Math.min(fetch.arrived + segmentsUnderWay, fetch.spans.length);
      fetch.asked += 1
    )
      send(
        peer,
        encode({ type: 'fetch', ...fence, workId: rest.workId, ...fetch.spans[fetch.asked]! }),
      );
  }

  return {
    underWay: fetches as ReadonlyMap<PeerId, { readonly result: Result }>,
    /**
     * Begins to fetch the tensors of a worker's RESULT into `flats`, and forgets what was being
     * fetched from the worker before.
     */
    begin(peer: PeerId, result: Result, flats: readonly Float32Array[]): void {
      drop(peer);
      const spans = flats.flatMap((flat, index) =>
        spansOf(index, packedPart(result.payload, flat, index).byteLength, segmentBytes),
      );
      const fetch = { result, flats, spans, asked: 0, arrived: 0 };
      fetches.set(peer, fetch);
      ask(peer, fetch);
    },
    /**
     * Takes a segment of a long answer. Returns the answer once it is whole; `unfit` if the segment
     * is not the one that was asked for.
     */
    take(
      peer: PeerId,
      { workId, flat, start }: SegmentMessage,
      frames: readonly Pieces[],
    ): Fetch | 'unfinished' | 'unfit' {
      const fetch = fetches.get(peer);
      // Cancelled or duplicate: ignore.
      if (fetch === undefined || fetch.result.workId !== workId) return 'unfinished';
      const { spans, arrived, result, flats } = fetch;
      if (spans.slice(0, arrived).some((span) => span.flat === flat && span.start === start))
        return 'unfinished';
      const next = spans[arrived]!;
      const [pieces = [], ...others] = frames;
      const bytes = pieces.reduce((sum, piece) => sum + piece.byteLength, 0);
      if (next.flat !== flat || next.start !== start || next.bytes !== bytes || others.length > 0)
        return 'unfit';
      atOnce(copyTo(packedPart(result.payload, flats[flat]!, flat).subarray(start), pieces));
      pieces.forEach(free);
      fetch.arrived += 1;
      ask(peer, fetch);
      if (fetch.arrived < spans.length) return 'unfinished';
      fetches.delete(peer);
      return fetch;
    },
    retain(present: { has(peer: PeerId): boolean }): void {
      for (const peer of fetches.keys()) if (!present.has(peer)) drop(peer);
    },
  };
}

function spansOf(flat: number, byteLength: number, segmentBytes: number): Span[] {
  return Array.from({ length: Math.ceil(byteLength / segmentBytes) }, (_, index) => {
    const start = index * segmentBytes;
    return { flat, start, bytes: Math.min(segmentBytes, byteLength - start) };
  });
}
