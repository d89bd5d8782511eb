/**
 * The declarations of a recipe function, by which the coordinator prepares its data before it is
 * called.
 */
import type { PretrainedBase } from './base.ts';
import type { RecipeArguments, Settings } from './recipe.ts';

/**
 * The third argument of `defineRecipe`. Where a need is a name, it is that of a setting, so that
 * `--set` changes it.
 */
export interface Needs<S extends Settings = Settings> {
  /**
   * The recipe classifies by `data.label`: labels are read as with `optionalClasses`, and data with
   * a single class is refused.
   */
  readonly classes?: boolean;
  /**
   * The recipe learns the classes of `data.label` if the images have labels. These are found under
   * their usual names, such as `y`, and the values that occur become the classes 0, 1, 2 and so on.
   */
  readonly optionalClasses?: boolean | (keyof S & string);
  /** The recipe gets the mean pixel of the images and the sizes of the classes, `args.statistics`. */
  readonly statistics?: boolean;
  /**
   * The recipe predicts a column of a table, `args.target`. A setting of this name chooses the
   * column, and then holds its field.
   */
  readonly target?: boolean | (keyof S & string);
  /**
   * The recipe gets the bounds and missing values of a table's columns, `args.columns`; with
   * 'counts', their whole distributions.
   */
  readonly columns?: boolean | 'counts';
  /**
   * The setting with the most bins into which each column of numbers is cut. Its field then has
   * `quantiles`, but not in a private run, where they would reveal the data.
   */
  readonly quantiles?: keyof S & string;
  /**
   * The recipe learns `music`, `sound` or `video`: files that could also be something else, such as
   * GIFs, are read as that.
   */
  readonly medium?: string;
  /**
   * The longest side, in pixels, to which images are scaled down if `--picture-size` gives no size.
   */
  readonly largestSide?: number | (keyof S & string);
  /**
   * A sample has two images, `data.A` and `data.B`, from two folders or from the halves of a file.
   * `paired`: B is the target of A. `unpaired`: they are drawn from two domains independently.
   */
  readonly imagePairs?: 'paired' | 'unpaired';
  /**
   * With `imagePairs`: the side of the random crops that are trained on, in pixels. Images then
   * keep their resolution, and `predict` must take any height and width.
   */
  readonly cropSize?: number | (keyof S & string);
  /**
   * The recipe fine-tunes the language model of `--init-from`, on chats or texts that are packed
   * into rows. May throw for wrong settings.
   */
  readonly packedRows?: (args: {
    readonly base: PretrainedBase;
    readonly settings: Settings;
  }) => RowLengths;
  /**
   * With `packedRows`: the setting with the ids of tokens whose rows are trained. 'auto' becomes
   * those of the chat template that the base has never trained, or 'none'.
   */
  readonly untrainedTokens?: keyof S & string;
  /** On GPUs, the recipe trains with `--precision half` unless another is given. */
  readonly halfPrecision?: boolean;
  /**
   * Other defaults of settings, such as a larger width, where the recipe's `onGpu` holds and no
   * `--init-from` gives the model its size.
   */
  readonly settingsOnGpu?: Partial<S>;
  /** Other defaults of settings in a private run, whose noise grows with the number of weights. */
  readonly settingsIfPrivate?: Partial<S>;
  /**
   * The values that `--init-from` assumes for an earlier run of this recipe that did not have these
   * settings yet, so that its weights go on in the same networks.
   */
  readonly formerSettings?: Partial<S>;
  /**
   * The memory of a worker. A run that would not fit is refused before any weights are downloaded.
   */
  readonly memory?: MemoryNeed;
}

/** The tokens in a row. Without a `length`, it is chosen to fit the data, up to `maximum`. */
export interface RowLengths {
  readonly length: number | undefined;
  readonly maximum: number;
  /**
   * Whether rows hold pairs of a chosen and a rejected answer, with the fields `prompts` and
   * `answers`.
   */
  readonly hasPairs?: boolean;
}

/**
 * A matrix of a base with more numbers is widened to float32 in slices of a quarter of this. That
 * decides the last bits of its gradient.
 */
export const largestWholeMatrix = 2 ** 26;

/** The shape of the shard that a worker computes at a time. */
export interface ShardShape {
  readonly rows: number;
  /** Bytes of a number of a frozen base: 2 where bfloat16 stays so, else 4. */
  readonly frozenBytes: 2 | 4;
  /** Whether the backend holds a quantized base as float32 too, as wasm does. */
  readonly isWidened?: boolean;
  /** Whether the memory is a GPU's. */
  readonly isOnGpu?: boolean;
}

export interface MemoryNeed {
  /** The estimated peak of a worker's memory. */
  readonly bytes: (args: RecipeArguments, shard: ShardShape) => number;
  /** Describes the trained weights, as a sentence for the log. */
  readonly summary?: (args: RecipeArguments) => string;
  /**
   * The setting for gradient checkpointing: 'true' or 'false', or 'auto', which becomes 'true' if
   * memory is short.
   */
  readonly recompute?: string;
  /**
   * Changes that need less memory, the mildest first: the flags to advise, and what the recipe
   * would then be given.
   */
  readonly savings?: (
    args: RecipeArguments,
  ) => readonly (readonly [flags: string, recipeArgs: RecipeArguments])[];
}
