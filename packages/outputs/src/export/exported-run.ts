/** The content of `export.json`: the coordinator writes it, the page beside it reads it. */
import type { ImageSize } from '@lockstep/data/core';
import type { FormColumn } from '@lockstep/data/inputs';
import type { RecipeArguments } from '@lockstep/shared';
import type { Footprint } from '../tiles/tiles.ts';

export interface ExportedRun {
  readonly runId: string;
  readonly recipe: string;
  /** The recipe's arguments, if it is a function of the data. */
  readonly given?: RecipeArguments;
  /** Name of the recipe's module, a file beside this one. Absent if the recipe is built in. */
  readonly recipeFile?: string;
  /**
   * The recipe's frozen bases, by name. `from`: `hf:OWNER/NAME@COMMIT`, or a folder of the export.
   */
  readonly bases?: Readonly<Record<string, { readonly sha256: string; readonly from: string }>>;
  readonly step: number;
  /** The run's random seed. With the number of an image or text, it decides the noise. */
  readonly seed: number;
  readonly weightsSha256: Readonly<Record<string, string>>;
  /** Path of each network's model.json: that of the average of its weights, if there is one. */
  readonly networks: Readonly<Record<string, string>>;
  /** For each network, the line of JavaScript that loads it in a page beside this file. */
  readonly loading: Readonly<Record<string, string>>;
  /** The format of the images that the recipe's `generate` draws, if it has it. */
  readonly pictures?: {
    /** Height and width of an image; then 3 if it has colours. */
    readonly shape: readonly number[];
    /** The numbers that stand for black and for white. */
    readonly range: readonly [number, number];
  };
  /** The value of the setting `guidance`, if the page lets its visitors change that. */
  readonly guidance?: number;
  /** The settings with which the page classifies images, for a recipe with `describe`. */
  readonly classifies?: {
    /** Height, width and channels of the images that the model reads. */
    readonly shape: readonly number[];
    readonly range: readonly [number, number];
    /** Whether images of other proportions are cropped, or else stretched. */
    readonly isCropped: boolean;
    /** The names of the classes, if they have any. */
    readonly names: readonly string[];
    /**
     * The converted weights of each base: a file of float32 in little-endian order, and their
     * shapes in the order of the file.
     */
    readonly bases: Readonly<
      Record<
        string,
        { readonly file: string; readonly shapes: Readonly<Record<string, readonly number[]>> }
      >
    >;
  };
  /** The page's form, if the recipe's `predict` reads the columns of a table. */
  readonly predicts?: {
    /** The name of what is predicted, as the data has it. */
    readonly name: string;
    /** The column of each input of `predict`, by the input's name. */
    readonly columns: Readonly<Record<string, FormColumn>>;
    /** The character between the cells of training, if they were in a file of text. */
    readonly separator?: string | undefined;
  };
  /** The settings with which the page translates images, if the recipe's `predict` returns one. */
  readonly translates?: {
    /**
     * For each direction, the number whose multiples the networks take as height and width. Null if
     * they take only the size of training.
     */
    readonly sizeSteps: readonly (number | null)[];
    /** Whether images are cropped to such a fixed size, or else stretched. */
    readonly isCropped: boolean;
    /** For each direction, the size to which inputs are scaled, if any, and what tiles need. */
    readonly directions: readonly {
      readonly size?: ImageSize | undefined;
      readonly footprint?: Footprint | undefined;
    }[];
  };
  /** How text becomes tokens, for a recipe of text. */
  readonly texts?: {
    /** Name of the tokenizer's file beside this one; without one, tokens are bytes. */
    readonly tokenizer?: string;
  };
}
