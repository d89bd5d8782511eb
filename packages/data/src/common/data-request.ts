/** The request for data that `--data` and the options beside it make. */
import type {
  DataInput,
  DataSpecs,
  MediumFormat,
  RealSpec,
  Recipe,
  RowLengths,
  Settings,
} from '@lockstep/shared';
import type { ClassOrder } from './class-order.ts';
import type { Split } from './dataset.ts';

/** `none`: neither splits nor classes, but albums, whose images are read together. */
export type FolderMeaning = 'auto' | 'splits' | 'classes' | 'none';

/** The parts of a recipe that decide how text is cut for it. */
export type ReadingRecipe = DataSpecs & Pick<Recipe, 'name'>;

/** The options on how a table is read. */
export interface TableChoices {
  /**
   * Whether the recipe predicts a column from the others. Only then is a target chosen, and are
   * identifiers left out.
   */
  readonly hasTarget?: boolean | undefined;
  /**
   * Whether the recipe generates rows like the table's, whatever its columns. A recipe that does
   * neither names its fields and their shapes itself, so its cells that are numbers stay numbers.
   */
  readonly isGenerated?: boolean | undefined;
  /**
   * Whether a table is read as one even if a column holds texts that a language model could learn.
   */
  readonly isPreferred?: boolean | undefined;
  /** `--target`: the column to predict. */
  readonly target?: string | undefined;
  /** `--columns`: types of columns, such as `zip=category,Id=ignore`. */
  readonly columns?: string | undefined;
  readonly sheet?: string | undefined;
  readonly decimal?: 'point' | 'comma' | undefined;
}

/**
 * The options that override guesses about the files of the data. Patterns and sources are described
 * in docs/reference/data.md.
 */
export interface DataChoices {
  /**
   * `--folders`: what folders are: splits if they have the names of splits, classes, or none of
   * both.
   */
  readonly folders?: FolderMeaning | undefined;
  /**
   * `--include`, `--exclude`: patterns of the only files that are read, and of files that are not.
   */
  readonly include?: string | undefined;
  readonly exclude?: string | undefined;
  /** `--encoding`: that of the files of text without a byte-order mark. Undefined: UTF-8. */
  readonly encoding?: string | undefined;
  /** `--skip-unusable`: damaged files of samples are left out, however many they are. */
  readonly skipUnusable?: boolean | undefined;
  /**
   * `--splits`, `--labels`, `--captions`: where these come from, for data with a file for each
   * sample. `--labels` may also name an array.
   */
  readonly splits?: string | undefined;
  readonly labels?: string | undefined;
  readonly captions?: string | undefined;
  /** `--hold-out`: the share of the training samples that becomes the test split. */
  readonly holdOut?: number | undefined;
  /** `--group-by`: what makes samples a group, which is held out whole. */
  readonly groupBy?: string | undefined;
  /**
   * For differential privacy: how a sample is read may not depend on the others. Chats are not
   * packed, and the recipe numbers categories.
   */
  readonly isPrivate?: boolean | undefined;
}

/** The choices about music, sound or video for a recipe function that has yet to be called. */
export interface MediumChoices {
  /** Undefined while there is no recipe: the files may be of any medium. */
  readonly kind: string | undefined;
  readonly settings?: Settings;
  /** The format of an earlier run, which is kept. */
  readonly format?: MediumFormat | undefined;
}

/** What a recipe wants of two images in each sample. */
export interface PairRequest {
  /** Its two fields: the input, and the target. */
  readonly names: readonly [string, string];
  /** Undefined: the images are paired if their file names match. */
  readonly matching?: 'paired' | 'unpaired' | undefined;
  /** The side of random crops, in pixels. Undefined: whole images are scaled. */
  readonly cropSize?: number | undefined;
  /** Whether a trained model is scored on the pairs, so that they need no training split. */
  readonly isForScoring?: boolean;
}

export interface DataRequest extends DataChoices {
  /** `--data`: the path of the data; undefined for the bundled MNIST. */
  readonly path: string | undefined;
  readonly split: Split;
  /** Of the training split, opens the samples that `--validation` sets aside, and not the others. */
  readonly readsValidation?: boolean | undefined;
  /** `--picture-size`: the size to which images are scaled. Default: that of the recipe. */
  readonly pictureSize?: string | undefined;
  /**
   * The longest side of images in pixels, if neither `--picture-size` nor the recipe gives a size,
   * and one is chosen.
   */
  readonly largestImage?: number | undefined;
  /**
   * The images of an earlier run, whose size and colours these get if the recipe is not known yet.
   */
  readonly earlierImages?: RealSpec | undefined;
  /**
   * The order of classes, for a new run that goes on from an earlier one. A stored run has it in
   * its spec.
   */
  readonly classOrder?: ClassOrder | undefined;
  /**
   * Whether the recipe takes its classes from the data. Only then are the labels in arrays searched
   * for and renumbered: other recipes get every array under its own name, with its own values.
   */
  readonly findsClasses?: boolean | undefined;
  /**
   * While a recipe function is yet to be called with the data: what it is expected to read. Arrays
   * that these inputs take as pixels are read as images.
   */
  readonly draftInputs?: readonly DataInput[] | undefined;
  /** `--fields`: new names for fields. `image=x,label=y` reads the field x as `image`. */
  readonly fields?: string | undefined;
  /** `--tokenizer`: the path of a tokenizer. Without it, the tokens of text are its bytes. */
  readonly tokenizer?: string | undefined;
  readonly table?: TableChoices | undefined;
  readonly medium?: MediumChoices | undefined;
  /** The needs `imagePairs` and `cropSize` of a recipe function. */
  readonly pairs?: Omit<PairRequest, 'names'> | undefined;
  /**
   * For a pretrained language model whose recipe is not known yet: pack text and chats into rows of
   * `length` tokens, or of a chosen one.
   */
  readonly packing?: RowLengths | undefined;
  /** The recipe that will read the data. It decides the size of images and the length of texts. */
  readonly recipe?: ReadingRecipe | undefined;
}

/** What a reader is told beside its part of the spec and its files. */
export type ReadOptions = Pick<
  DataRequest,
  'path' | 'split' | 'recipe' | 'tokenizer' | 'packing' | 'fields' | 'holdOut' | 'isPrivate'
>;
