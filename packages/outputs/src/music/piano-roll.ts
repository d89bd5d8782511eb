/**
 * Draws a piece as a piano roll: time runs to the right, pitch upwards, each family of instruments
 * has a colour, and drums lie below.
 */
import { type Drawing, endOf, isPitched, type Piece } from '@lockstep/data/media';

type Colour = readonly [red: number, green: number, blue: number];

/** The keys of a piano, two pixels each. Notes beyond them are drawn at the edge. */
const lowest = 21;
const highest = 108;
const rowHeight = 2;
const drumRows = 8;
const width = 512;
const height = rowHeight * (highest - lowest + 1 + drumRows);
/** A longer piece is drawn narrower, so that all of it fits. */
const fewestBeats = 16;

const ground: Colour = [22, 24, 32];
const octaveLine: Colour = [42, 45, 58];
const drumColour: Colour = [215, 215, 215];
const familyColours: readonly Colour[] = [
  [86, 180, 233],
  [240, 228, 66],
  [204, 121, 167],
  [230, 159, 0],
  [235, 90, 70],
  [0, 190, 140],
  [160, 140, 255],
];

export function pianoRoll({ notes }: Piece): Drawing {
  const levels = new Uint8Array(height * width * 3);
  const paint = (
    top: number,
    rows: number,
    left: number,
    right: number,
    colour: readonly number[],
  ): void => {
    for (let y = top; y < top + rows; y += 1)
      for (let x = left; x < Math.min(right, width); x += 1)
        levels.set(colour, 3 * (y * width + x));
  };
  const topOf = (pitch: number): number =>
    rowHeight * (highest - Math.min(highest, Math.max(lowest, pitch)));
  paint(0, height, 0, width, ground);
  for (let pitch = 24; pitch <= highest; pitch += 12)
    paint(topOf(pitch) + 1, 1, 0, width, octaveLine);
  const beatWidth = width / Math.max(fewestBeats, endOf(notes));
  for (const note of notes) {
    const left = Math.floor(note.start * beatWidth);
    const right = Math.floor((note.start + note.length) * beatWidth);
    // General MIDI's drums begin at 35, with the bass drums.
    const top = isPitched(note)
      ? topOf(note.pitch)
      : height - rowHeight * (1 + ((note.pitch + drumRows - 3) % drumRows));
    const colour = isPitched(note)
      ? familyColours[(note.instrument >> 3) % familyColours.length]!
      : drumColour;
    const shaded = colour.map((level) => level * (0.5 + note.velocity / 254));
    // The gap of a pixel shows where a note is struck again.
    paint(top, rowHeight, left, Math.max(left + 1, right - 1), shaded);
  }
  return { shape: [height, width, 3], levels };
}
