/**
 * The interface by which music, sound and video say how their samples are written and scored.
 * `media-kind.ts` makes a kind of output of it. `Medium` in the package `data` reads their files.
 */
import type {
  Drawing,
  MediaFile,
  RecipeMedium,
  References,
  Sample,
  Samples,
} from '@lockstep/data/media';
import type { MediumFormat } from '@lockstep/shared';
import type { PlayableEnding } from '../common/playable-types.ts';

export type { MediaFile, References, Samples };

/** Browsers run this too, so it imports nothing of Node, except in `loadScores`. */
export interface MediaOutput<Format extends MediumFormat = MediumFormat> {
  /** The `kind` of the medium. */
  readonly kind: Format['kind'];
  /** Encodes a sample as a file for other programs. */
  encode(sample: Sample, format: Format): Promise<MediaFile>;
  /** Draws a sample as an image. All drawings of one format have the same shape. */
  draw(sample: Sample, format: Format): Drawing;
  readonly previewEnding: PlayableEnding;
  /** Encodes samples as one file to play: one after the other, or `columns` side by side. */
  preview(samples: readonly Sample[], format: Format, columns: number): Promise<MediaFile>;
  loadScores(): Promise<MediaScores<Format>>;
}

export interface RecipeMedia extends RecipeMedium {
  readonly output: MediaOutput;
}

export interface MediaScores<Format extends MediumFormat = MediumFormat> {
  /**
   * Measures a set of samples. `evaluate` shows those of the model beside those of held-out data
   * and of the `baseline`.
   */
  measure(set: Samples, references: References, format: Format): readonly Measure[];
  /**
   * Makes samples of real ones without learning, such as shuffled notes. `name` says how.
   */
  baseline(references: References, format: Format): Samples & { readonly name: string };
  /**
   * Says which generated samples copy the training data, if any do. `training` yields each of its
   * samples once.
   */
  warnOfCopies?(
    samples: readonly Sample[],
    training: Iterable<Sample>,
    format: Format,
  ): string | undefined;
}

export interface Measure {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  /** How it is computed, and which values are good. */
  readonly method: string;
}
