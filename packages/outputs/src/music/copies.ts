/**
 * Finds passages of generated pieces that the training data has too: the same rhythm and intervals,
 * in any key, tempo and velocity.
 */
import { counted } from '@lockstep/data/core';
import { isPitched, type MusicFormat, pieceOfTokens, type Sample } from '@lockstep/data/media';

/**
 * The fewest notes that count as a copy: about two bars of a chorale. Shorter passages, such as
 * cadences, are common property.
 */
export const passageNotes = 32;
/** A passage with fewer different moves, such as a scale or a repeated chord, is no copy. */
const fewestMoves = 8;

/**
 * Encodes as a character each move from one note to the next: its wait and its interval. Drums are
 * left out, since all songs share their patterns.
 */
function movesOf(sample: Sample, format: MusicFormat): string {
  const notes = pieceOfTokens(sample, format).notes.filter(isPitched);
  const moves = notes.slice(1).map(({ start, pitch }, index) => {
    const steps = Math.round((start - notes[index]!.start) * format.stepsPerBeat);
    return String.fromCharCode(256 * Math.min(steps, 255) + 128 + pitch - notes[index]!.pitch);
  });
  return moves.join('');
}

function* passagesOf(moves: string): Generator<readonly [start: number, passage: string]> {
  for (let start = 0; start + passageNotes - 1 <= moves.length; start += 1)
    yield [start, moves.slice(start, start + passageNotes - 1)];
}

/**
 * Returns for each sample the lengths of its copied stretches, in notes. Memory grows with the
 * samples alone.
 */
export function copiedNotes(
  samples: readonly Sample[],
  training: Iterable<Sample>,
  format: MusicFormat,
): number[][] {
  const generated = samples.map((sample) =>
    [...passagesOf(movesOf(sample, format))].filter(
      ([, passage]) => new Set(passage).size >= fewestMoves,
    ),
  );
  const unseen = new Set(generated.flat().map(([, passage]) => passage));
  for (const sample of training)
    for (const [, passage] of passagesOf(movesOf(sample, format))) unseen.delete(passage);
  return generated.map((passages) => {
    const stretches: number[] = [];
    let end = 0;
    for (const [start, passage] of passages) {
      if (unseen.has(passage)) continue;
      stretches.push(start < end ? stretches.pop()! + start + passageNotes - end : passageNotes);
      end = start + passageNotes;
    }
    return stretches;
  });
}

export function warnOfCopies(
  samples: readonly Sample[],
  training: Iterable<Sample>,
  format: MusicFormat,
): string | undefined {
  const longest = copiedNotes(samples, training, format).map((stretches) =>
    Math.max(0, ...stretches),
  );
  const count = longest.filter((notes) => notes > 0).length;
  const most = Math.max(0, ...longest);
  if (count === 0) return undefined;
  const which = `${count} of ${counted(samples.length, 'piece')} ${count === 1 ? 'has' : 'have'} passages of the training data, perhaps in another key`;
  return `${which}: the longest has ${most} notes. More data, fewer --epochs or a higher --temperature give fewer copies.`;
}
