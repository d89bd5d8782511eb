/**
 * Tells a subject that travels over a plain ground from one that moves on the spot, and from a
 * scene that fills the frame.
 */

/** How many levels a pixel may differ from the mean of the frame's border, and still be ground. */
const groundWithin = 25;

/**
 * Whether centring what is not ground removes half of the change between frames, which are [side,
 * side, 3].
 */
export function hasTravellingSubject(frames: readonly Uint8Array[], side: number): boolean {
  return 2 * changeIn(frames.map((frame) => centredOnSubject(frame, side))) < changeIn(frames);
}

const changeIn = (frames: readonly Uint8Array[]): number =>
  frames
    .slice(1)
    .reduce(
      (sum, frame, time) =>
        frame.reduce((own, level, at) => own + Math.abs(level - frames[time]![at]!), sum),
      0,
    );

function centredOnSubject(frame: Uint8Array, side: number): Uint8Array {
  const pixels = Array.from({ length: side * side }, (_, at) => ({
    y: Math.floor(at / side),
    x: at % side,
    at: 3 * at,
  }));
  const border = pixels.filter(({ y, x }) => y % (side - 1) === 0 || x % (side - 1) === 0);
  const ground = [0, 1, 2].map(
    (channel) => border.reduce((sum, { at }) => sum + frame[at + channel]!, 0) / border.length,
  );
  let mass = 0;
  let down = 0;
  let right = 0;
  for (const { y, x, at } of pixels) {
    const own = Math.max(
      0,
      ground.reduce((sum, level, channel) => sum + Math.abs(frame[at + channel]! - level), 0) / 3 -
        groundWithin,
    );
    mass += own;
    down += own * (y - (side - 1) / 2);
    right += own * (x - (side - 1) / 2);
  }
  const from = (position: number, moment: number): number =>
    (position + Math.round(moment / (mass || 1)) + side) % side;
  const centred = new Uint8Array(frame.length);
  for (const { y, x, at } of pixels) {
    const source = 3 * (from(y, down) * side + from(x, right));
    centred.set(frame.subarray(source, source + 3), at);
  }
  return centred;
}
