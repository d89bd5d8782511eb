/**
 * The interface by which music, sound and video are read. Each medium is a folder beside this file,
 * and a line in `kinds.ts`. `MediaOutput` in the package `outputs` writes and scores its samples.
 */
import type { MediumFormat, Settings, TextRequest } from '@lockstep/shared';
import type { Field } from '../common/dataset.ts';
import type { ListedFile } from '../common/file-list.ts';
import type { SampleKind } from '../layouts/sample-kind.ts';

/**
 * The numbers of one sample: tokens, with those that it began with and its end, or levels from 0 to
 * 255, which a model's samples may exceed and need not round.
 */
export type Sample = ArrayLike<number>;

/** `labels` has the class of each sample, which is 0 for data without classes. */
export interface Samples {
  readonly samples: readonly Sample[];
  readonly labels: readonly number[];
}

/** Real samples to compare with: at most some thousand of each split, evenly spaced. */
export interface References {
  readonly training: Samples;
  readonly heldOut: Samples;
}

export interface MediaFile {
  /** Without the dot: `wav`. */
  readonly ending: string;
  readonly bytes: Uint8Array;
}

/** `levels`: [height, width, channels], from 0 to 255. */
export interface Drawing {
  readonly shape: readonly [height: number, width: number, channels: 1 | 3];
  readonly levels: Uint8Array;
}

/**
 * The part that browsers run too. It imports nothing of Node, and its packages only in
 * `loadReader`.
 */
export interface Medium<Format extends MediumFormat = MediumFormat> {
  /** `kind` of its formats, and `needs.medium` of its recipes. */
  readonly kind: Format['kind'];
  /**
   * The nouns for one of its files and for one generated sample, in the singular: 'MIDI file',
   * 'piece'.
   */
  readonly nouns: { readonly source: string; readonly sample: string };
  /** The built-in recipe that a run without `--recipe` gets. */
  readonly defaultRecipe: string;
  /**
   * The settings that decide its format, with their defaults. A recipe that has one of these
   * settings overrides it.
   */
  readonly settings: Settings;
  /** Whether a file may be of this kind, by its name. */
  reads(name: string): boolean;
  /**
   * The endings of its formats, each with a pattern of the first 64 bytes of a file, as Latin-1.
   * They tell what the cells of a Parquet file hold.
   */
  readonly signatures?: Readonly<Record<string, RegExp>>;
  /** How data sets of this kind are laid out. */
  readonly layout?: Pick<SampleKind, 'containers' | 'preferredFormats' | 'hasMasks'>;
  /** Whether recordings and films that have the names of its files are performances of them. */
  readonly isScore?: true;
  /**
   * The field that holds a sample: uint8 of [height, width, channels], or int32 tokens of [length]
   * with a `vocabulary`.
   */
  fieldOf(format: Format): Field;
  /**
   * For tokens: those that begin a new sample, the one that ends it, and how they are drawn unless
   * flags say otherwise.
   */
  tokensOf?(
    format: Format,
  ): { readonly prompt: readonly number[]; readonly end?: number } & Omit<TextRequest, 'prompt'>;
  loadReader(): Promise<MediumReader<Format>>;
}

/** A file, or several that belong together as its `parts`. */
export type Source = ListedFile;

/**
 * Callback for warnings about an input file. `predicate` ends a sentence about several files: 'are
 * longer than 0.8 s, and are cut into pieces'. The log counts the files with each warning.
 */
export type Remark = (predicate: string) => void;

/**
 * Thrown for a source that is damaged or too large. `problem` ends the sentence 'FILE cannot be
 * used: '.
 */
export class UnusableSource extends Error {}

/** Thrown for a valid source that holds nothing to learn. It does not count as damaged. */
export class EmptySource extends UnusableSource {}

/**
 * Thrown if the machine failed to read a source. That stops the run: leaving the source out would
 * make the samples depend on chance.
 */
export class InterruptedSource extends UnusableSource {}

export interface MediumReader<Format extends MediumFormat = MediumFormat> {
  /**
   * Raised when the same files give other records than before, so that those in the cache are not
   * taken.
   */
  readonly version: number;
  /**
   * The sources among the files of a folder. `isAsked`: the recipe needs this medium, so files that
   * may be something else count, such as images that are frames. Default: those that the medium
   * `reads`.
   */
  sourcesAmong?(files: readonly ListedFile[], isAsked: boolean): Promise<readonly Source[]>;
  /**
   * Decodes a source, in bounded memory, to records of `recordBytes`. The same bits on every
   * system. Throws `UnusableSource`.
   */
  records(source: Source, format: Format, remark: Remark): AsyncIterable<Uint8Array>;
  /** Default: the bytes of the field. */
  recordBytes?(format: Format): number;
  /**
   * Writes a record as the field. `random` is a uint32 in training, to augment with, and otherwise
   * undefined. Default: a copy.
   */
  toField?(record: Uint8Array, format: Format, out: Uint8Array, random: number | undefined): void;
  /**
   * For `sample --from` and `--mask`: the tokens to continue, or the levels for a recipe's `edit`,
   * with a 1 for each pixel that may change.
   */
  startFrom?(
    request: { readonly from: string; readonly mask: string | undefined },
    format: Format,
    remark: Remark,
  ): Promise<Start>;
}

export interface Start {
  readonly sample: Sample;
  readonly mask?: Uint8Array;
}
