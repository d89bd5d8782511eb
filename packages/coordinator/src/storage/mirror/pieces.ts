/**
 * How a growing file is stored in a bucket: as objects with what was added since the last copy. The
 * first has the file's name, the others add where they begin. Neighbours are joined from time to
 * time, so that a file has dozens at most. Pure.
 */

export interface Piece {
  readonly start: number;
  readonly end: number;
}

/** How many neighbouring pieces are joined into one. */
const joinedTogether = 16;
/** Pieces are joined only if the first grows by this factor, so that few bytes are sent again. */
const leastGrowth = 12;

export function pieceName(file: string, start: number): string {
  return start === 0 ? file : `${file}.from-${start}`;
}

/** Which file an object of the bucket is a piece of, and where in that file the piece begins. */
export function pieceOf(name: string): { readonly file: string; readonly start: number } {
  const [, file = name, start = 0] = /^(.+)\.from-([1-9]\d*)$/.exec(name) ?? [];
  return { file, start: Number(start) };
}

/**
 * The pieces of a file once it has grown to `end` bytes. The last must be uploaded, and replaces
 * those that it covers.
 */
export function grown(pieces: readonly Piece[], end: number): Piece[] {
  let all = [...pieces, { start: pieces.at(-1)?.end ?? 0, end }];
  for (;;) {
    const first = all.at(-joinedTogether);
    if (first === undefined || leastGrowth * (first.end - first.start) > end - first.start)
      return all;
    all = [...all.slice(0, -joinedTogether), { start: first.start, end }];
  }
}
