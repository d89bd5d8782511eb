/**
 * The types of recipes. TensorFlow.js is a parameter, `tf`: so the coordinator reads recipes
 * without it, and they run on every backend.
 */
import type * as TensorFlow from '@tensorflow/tfjs';
import type { Base, BaseSpec, PretrainedBase } from './base.ts';
import type { OptimizerSpec } from './optimizers.ts';

export type Tf = typeof TensorFlow;
export type Tensor = TensorFlow.Tensor;
export type Tensor4D = TensorFlow.Tensor4D;
export type Scalar = TensorFlow.Scalar;
export type LayersModel = TensorFlow.LayersModel;

/** The outputs of a model. Under `noUncheckedIndexedAccess`, those of a mere list could be missing. */
type Outputs = Iterable<Tensor> & Readonly<Record<0 | 1 | 2 | 3 | 4 | 5 | 6 | 7, Tensor>>;

/**
 * Where a call is an argument of an operation, TypeScript 5 infers no type for its result, and takes
 * the constraint. This turns that into a tensor of whichever rank the operation needs.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- no other rank fits every operation.
type OrTensor<Output> = Tensor | readonly Tensor[] extends Output ? TensorFlow.Tensor<any> : Output;

/** A network of the recipe, which losses call with its inputs. */
export interface Apply {
  /**
   * Returns the output, or a list if the model has several: `const [mean, logVariance] =
   * networks.encoder(real)`.
   */
  // A builder's type does not tell how many outputs its model has, so by default it is both. An
  // author may say more: <[Tensor, Tensor]>.
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller states it.
  <Output extends Tensor | readonly Tensor[] = Tensor & Outputs>(
    ...inputs: readonly Tensor[]
  ): OrTensor<Output>;
  /** The network's weights by name, such as `hidden1/kernel`, for losses that depend on them. */
  readonly weights: Readonly<Record<string, Tensor>>;
  /** The network's weights that have `trainable: false`, by name. */
  readonly frozenWeights: Readonly<Record<string, Tensor>>;
}

/**
 * A random input: each sample of a batch gets numbers of its own, which depend on the run's seed.
 */
export interface InputSpec {
  /** Shape of one sample of this random input of the recipe, without the batch axis. `[]` is one number. */
  readonly shape: readonly number[];
  /**
   * Distribution of the random numbers. `normal`: mean 0, deviation 1. `uniform`: from 0 to below 1.
   */
  readonly distribution: 'normal' | 'uniform';
}

/**
 * How music, sound or video became the numbers of a field: `kind`, and what that kind has chosen,
 * such as a sample rate. Plain JSON.
 */
export interface MediumFormat {
  readonly kind: string;
}

/** A field of bytes, such as the pixels of images. Networks get it as float32. */
export interface RealSpec {
  /**
   * Shape of the field in one sample, without the batch axis. The data may have another shape with
   * as many elements.
   */
  readonly shape: readonly number[];
  /** The numbers that bytes 0 and 255 become. Those between are scaled linearly. */
  readonly range: readonly [number, number];
  /** Random changes to the images of each training batch. Evaluations get them unchanged. */
  readonly augment?: Augmentation;
  /**
   * For a spectrogram or a clip, as a recipe function gets it. Samples like this field are written
   * as sound or video.
   */
  readonly medium?: MediumFormat;
}

/** A field of the data that holds numbers, such as a column of a table. */
export interface NumberSpec {
  /** Shape of the field in one sample, without the batch axis; `[]` for a label. */
  readonly shape: readonly number[];
  /** Type of the numbers. `int32` reads data of uint8 and int32, `float32` data of float32. */
  readonly dtype: 'int32' | 'float32';
  /**
   * Number of classes, for int32: values are 0 to `classes` - 1. Data with other values is refused.
   */
  readonly classes?: number;
  readonly names?: readonly string[];
  /** The label that the data's files have for each class, if it is neither its index nor its name. */
  readonly values?: readonly (number | string)[];
  /** The training samples of each class, if they were counted. Grids skip classes with none. */
  readonly counts?: readonly number[];
  /** Captions that grids are generated for, one for each row, as the classes of their words. */
  readonly examples?: readonly (readonly number[])[];
  /**
   * Replaces missing values: a number, or the mean of the column. Without it, data with missing
   * values is refused.
   */
  readonly missing?: number | 'mean';
  /** Whether numbers of float32 are standardized: subtracts `mean` and divides by `deviation`. */
  readonly standardize?: boolean;
  /**
   * Mean of the field's training values: a number, or one for each element of a sample. Recipe
   * functions get it in their `data`.
   */
  readonly mean?: number | readonly number[];
  readonly deviation?: number | readonly number[];
  /**
   * What never varied in the training samples. No weight has learned what other values mean, so the
   * networks do not get them. Recipe functions get it in their `data`.
   */
  readonly unvaried?: {
    /** The elements of a sample that `standardize` makes 0, whatever they hold. */
    readonly elements?: readonly number[];
    /** The day since 1970 of dates that differ only in their times. Other dates are moved to it. */
    readonly day?: number;
    /** The hour of dates that differ only in their days. Other dates are moved to it. */
    readonly hour?: number;
    /** The class of all samples, which every other value becomes. */
    readonly onlyClass?: number;
    /** The classes of no sample. They count as `missing`, if that is given. */
    readonly absentClasses?: readonly number[];
  };
  /**
   * For a recipe that needs `quantiles`: those of each element of a sample, in the field's own
   * units. They rise from the least value to the greatest, and none is repeated.
   */
  readonly quantiles?: readonly (readonly number[])[];
  /**
   * For the tokens of music, as a recipe function gets it. What continues this field is written as
   * MIDI.
   */
  readonly medium?: MediumFormat;
}

/** A field of the data that holds labels: the class of each sample. */
export interface ClassSpec extends NumberSpec {
  readonly shape: readonly [];
  readonly dtype: 'int32';
  readonly classes: number;
}

/**
 * A field of the data that holds captions: the words of each sample. Each word is a class, and 0 is
 * no word.
 */
export interface CaptionSpec extends NumberSpec {
  /** A single dimension: the most words of a caption. */
  readonly shape: readonly [number];
  readonly dtype: 'int32';
  readonly classes: number;
  readonly names: readonly string[];
}

/** All images of one sample get the same random numbers, so that a pair stays aligned. */
export interface Augmentation {
  /** Mirrors half of the images, left to right. */
  readonly flip?: boolean;
  /**
   * The largest random shift of an image, as a share of height and width. The gap is filled with
   * the pixels at the edge.
   */
  readonly shift?: number;
  /** The largest random change in an image's size, as a share of the size. */
  readonly zoom?: number;
  /** How much brightness, saturation and contrast change: 0.2 is little, 1 much. */
  readonly colour?: number;
  /** Gives this field random numbers of its own, as for the two views of contrastive learning. */
  readonly isIndependent?: boolean;
}

export type DataSpec = RealSpec | NumberSpec;

/** The input of losses that holds the number of completed steps. */
export const stepName = 'step';

type Context<N extends string, Inputs extends string, B extends string> = {
  readonly tf: Tf;
  /** The networks of the recipe, and its bases. */
  readonly networks: Readonly<Record<N, Apply> & Record<B, Base>>;
} & Readonly<Record<Inputs, Tensor>>;

/**
 * The argument of a loss: the inputs that its phase names, with the samples on the first axis, and
 * the number of completed steps.
 */
export type PhaseContext<
  N extends string,
  I extends string,
  D extends string = never,
  B extends string = never,
> = Context<N, I | D | 'real', B> & {
  readonly step: Scalar;
};
export type GenerateContext<N extends string, I extends string, B extends string = never> = Context<
  N,
  I,
  B
>;
/**
 * The argument from which the metrics of an evaluation are computed. Layers behave as in inference:
 * dropout does nothing.
 */
export type EvaluationContext<
  N extends string,
  I extends string,
  D extends string = never,
  B extends string = never,
> = Context<N, I | D | 'real', B>;
export type DescribeContext<N extends string, D extends string, B extends string = never> = Context<
  N,
  D | 'real',
  B
>;

export interface PhaseResult {
  /** The value to minimize: a scalar, the mean over the samples. */
  readonly loss: Tensor;
  /** Further metrics to be logged, each a mean over the samples. */
  readonly metrics?: Readonly<Record<string, Tensor>>;
  /**
   * The denominator of the loss, if that is not the number of samples, such as `tf.sum(mask)`. With
   * 0, loss and metrics are ignored.
   */
  readonly weight?: Tensor;
}

/** An update of one network, or of several with the same loss. */
export interface Phase<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  B extends string = never,
> {
  readonly name: string;
  readonly updates: N | readonly N[];
  /** Number of updates in each step, each with a batch of its own. Default 1. */
  readonly repeat?: number;
  /**
   * Runs the phase only in every so many steps, as for lazy regularization. It costs nothing in the
   * others. Default 1.
   */
  readonly every?: number;
  /** Number of steps that are completed before the phase first runs. Default 0. */
  readonly from?: number;
  /**
   * Reads the batch of the last phase before it that reads data, and takes no new one. Random
   * inputs and augmentation are drawn anew.
   */
  readonly sameBatch?: boolean;
  /**
   * Says that the loss is meant to be a statistic of a whole shard, and no mean over its samples.
   * The batch is then split without a proof, and the result depends on `--shards`.
   */
  readonly isPerShard?: boolean;
  /** The inputs of the loss: 'real', 'step', and names from the recipe's `data` and `inputs`. */
  readonly inputs: readonly (I | D | 'real' | 'step')[];
  /**
   * Computes the loss. Must give the same bits for the same inputs: random numbers come from
   * `inputs` alone.
   */
  readonly loss: (context: PhaseContext<N, I, D, B>) => PhaseResult;
}

/**
 * Metrics over all samples of a split (`--evaluate-every`), with averaged weights where optimizers
 * keep an average.
 */
export interface EvaluationSpec<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  B extends string = never,
> {
  readonly name: string;
  /** The split of the data that is evaluated. Default `test`. */
  readonly split?: 'train' | 'test';
  /**
   * The inputs of `metrics`: 'real' or names from the recipe's `data`, one at least, and names from
   * its `inputs`.
   */
  readonly inputs: readonly (I | D | 'real')[];
  /** Computes the metrics: means over the samples that it gets, which are a part of the split. */
  readonly metrics: (context: EvaluationContext<N, I, D, B>) => Readonly<Record<string, Tensor>>;
  /** The denominator of the metrics, if that is not the number of samples. */
  readonly weight?: (context: EvaluationContext<N, I, D, B>) => Tensor;
  /**
   * Computes the metrics to report from the means over the whole split, for those that are no
   * means, such as a recall or an F1 score.
   */
  readonly summarize?: (
    means: Readonly<Record<string, number>>,
  ) => Readonly<Record<string, number>>;
  /**
   * Adds the metrics `auc` and `average_precision`, which rank all samples of the split. Returns
   * each sample's score, and 1 if it is a positive or else 0: both [n], or [n, classes] for the mean
   * over the classes.
   */
  readonly ranking?: (context: EvaluationContext<N, I, D, B>) => {
    readonly scores: Tensor;
    readonly positives: Tensor;
  };
}

/**
 * How a run on a table or on arrays finds its own length, if neither `--steps` nor `--epochs` gives
 * one. It computes the recipe's first evaluation on a validation split too.
 */
export interface EarlyStopping {
  /** The default of `--validation`: the share of the training samples that is set aside. */
  readonly share: number;
  /** The default of `--keep-best`, such as `loss`. */
  readonly metric: string;
  /** The default of `--evaluate-every`. */
  readonly everySteps: number;
  /** The run ends after so many steps without a better metric, unless `--patience` is given. */
  readonly patienceSteps: number;
}

/** The name of the evaluation on the validation split, and of that split. */
export const validationName = 'validation';

/** How a model predicts for new samples (`coordinator predict`). */
export interface PredictSpec<
  N extends string = string,
  D extends string = string,
  B extends string = never,
> {
  /** The field of `data` that is predicted: a class, a number, or an image. */
  readonly target: D;
  /** The fields that `output` reads: columns of a table, or one field of images. */
  readonly inputs: readonly (D | 'real')[];
  /**
   * Computes the logits of the target's classes, [n, classes], or its number as losses get it, [n]
   * or [n, 1], or its images in their range, [n, height, width, channels].
   */
  readonly output: (context: DescribeContext<N, D, B>) => Tensor;
  /**
   * For a model that translates images both ways: gets the target's images, and computes those of
   * the input (`coordinator predict --reverse`).
   */
  readonly reverse?: (context: DescribeContext<N, D, B>) => Tensor;
}

/** How a language model generates text, token by token. */
export interface TextSpec<
  N extends string = string,
  D extends string = string,
  B extends string = never,
> {
  /** The field of tokens that the model continues. Its `classes` are the size of the vocabulary. */
  readonly continues: D;
  /** The most tokens that the model sees at once. */
  readonly context: number;
  /**
   * How many of the oldest tokens are dropped at once when a text outgrows the context. Default 1:
   * all tokens move each time, and are computed again. With more, that happens once in so many
   * tokens, and the model sees fewer in between.
   */
  readonly stride?: number;
  /**
   * Logits of the token after each of the tokens [n, length]: float32 [n, length, vocabulary].
   * Later tokens must have no effect.
   */
  readonly logits: (context: DescribeContext<N, D, B>) => Tensor;
  /**
   * For an adapter on a pretrained model, which is that model again when all trained weights are
   * zero: generates in place of `logits`.
   */
  readonly decode?: DecodeSpec<N, B>;
}

/** Generation with a KV cache of a fixed size, so that all steps have the same shapes. */
export interface DecodeSpec<N extends string = string, B extends string = never> {
  /**
   * Whether a prompt is a message, which goes through the model's chat template, or else the
   * beginning of a text.
   */
  readonly isChat: boolean;
  /**
   * The shapes of the cache's tensors for one text of up to `capacity` tokens. They are float32,
   * and begin as zeros.
   */
  readonly cacheShapes: (capacity: number) => readonly (readonly number[])[];
  /**
   * Reads further `tokens` of each text, at their `positions`: both int32 [n, length], with the
   * position -1 for padding before them. Returns the logits of the next token, [n, vocabulary], and
   * the cache with these tokens in it.
   */
  readonly step: (
    context: Context<N, 'tokens' | 'positions', B> & { readonly cache: readonly Tensor[] },
  ) => {
    readonly logits: Tensor;
    readonly cache: readonly Tensor[];
  };
}

/** The image that `edit` starts from (`coordinator sample --from`). */
export interface EditSource {
  /** [1, height, width, channels], in the range of the recipe's images. */
  readonly image: Tensor;
  /**
   * For inpainting, [1, height, width, 1]: 1 where the image may change, and 0 where it is kept.
   */
  readonly mask?: Tensor | undefined;
  /** How much of it changes, from 0 to 1. */
  readonly strength: number;
}

/** How a classifier scores the images of other models (`coordinator evaluate --classifier`). */
export interface DescribeSpec<
  N extends string = string,
  D extends string = string,
  B extends string = never,
> {
  /** Name of the field of images that the classifier reads, or 'real'. */
  readonly input: D | 'real';
  /** Length of an image's feature vector. */
  readonly features: number;
  readonly classes: number;
  /**
   * Computes the feature vectors and the logits of images: float32 [n, features] and [n, classes].
   */
  readonly outputs: (context: DescribeContext<N, D, B>) => {
    readonly features: Tensor;
    readonly logits: Tensor;
  };
}

/**
 * `generate` of a style-based generator in two halves, for `coordinator sample --truncation`,
 * `--mix` and `--path`, and the exported page.
 */
export interface StylesSpec<
  N extends string = string,
  I extends string = string,
  C extends string = string,
  B extends string = never,
> {
  /** The random inputs that `map` reads. The page's sliders move these alone. */
  readonly inputs: readonly I[];
  /** Computes a style for each image, [n, length], from what `generate` gets. */
  readonly map: (context: GenerateContext<N, I | C, B>) => Tensor;
  /**
   * Generates images from the random inputs and two styles, which are equal unless they are mixed.
   */
  readonly synthesize: (context: GenerateContext<N, I | 'coarse' | 'fine', B>) => Tensor;
}

export interface Recipe<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  C extends string = string,
  B extends string = never,
> {
  readonly name: string;
  /** Number of samples in a batch, if `--batch-size` does not say it. */
  readonly batchSize: number;
  /** Number of epochs that a run trains, if `--epochs` does not say it. */
  readonly epochs: number;
  /**
   * `star`: with several workers the coordinator averages the gradients, unless `--topology` says
   * otherwise. It changes no bit.
   */
  readonly topology?: 'star';
  /**
   * Set by `fit`, whose user has written a model and no recipe. Errors and warnings then speak of
   * that model, and workers look for the script's other models beside this file. It changes no bit.
   */
  readonly isFromScript?: true;
  /**
   * Set by `fit` for a model with no code of the script's own. It cannot have hidden state, so `jit`
   * traces it once instead of twice. It changes no bit.
   */
  readonly isPure?: true;
  /**
   * Set by `predict` and `evaluate`: no phase is ever run. With `outputs`, the evaluation returns
   * the model's outputs for each sample, in place of metrics.
   */
  readonly infers?: 'outputs' | 'metrics';
  /**
   * Set by `fit`: batch normalization works as in `model.fit`. Each call of a layer updates its
   * moving averages, and a frozen layer that follows trained weights uses the batch's statistics.
   */
  readonly normalizesAsModelFit?: true;
  /**
   * Defaults on NVIDIA GPUs, which need more samples at a time than a CPU. `shards`: 4. `epochs`:
   * the length with this batch; another `--batch-size` trains as many steps. `mostShards`: with
   * much data, batch and shards double up to this many. `learningRate`: the default of
   * `--learning-rate`, which with `mostShards` grows with the square root of the batch.
   */
  readonly onGpu?: {
    readonly batchSize: number;
    readonly shards?: number;
    readonly mostShards?: number;
    readonly epochs?: number;
    readonly learningRate?: number;
  };
  /** The fields of the data set that losses read, such as `image` and `label`. */
  readonly data?: Readonly<Record<D, DataSpec>>;
  /** The first field of images, whatever its name. Losses read it as `real`. */
  readonly real?: RealSpec;
  readonly inputs: Readonly<Record<I, InputSpec>>;
  /**
   * Functions that create the networks. Checkpoints and exported models name the weights by their
   * layers. Layers without a name are numbered within their network.
   */
  readonly networks: Readonly<Record<N, (tf: Tf) => LayersModel | Promise<LayersModel>>>;
  /**
   * Pretrained models that are never trained. The recipe's functions find them among `networks`.
   */
  readonly bases?: Readonly<Record<B, BaseSpec>>;
  readonly phases: readonly Phase<NoInfer<N>, NoInfer<I>, NoInfer<D>, NoInfer<B>>[];
  readonly optimizers: Readonly<Record<NoInfer<N>, OptimizerSpec>>;
  readonly evaluations?: readonly EvaluationSpec<NoInfer<N>, NoInfer<I>, NoInfer<D>, NoInfer<B>>[];
  readonly earlyStopping?: EarlyStopping;
  /** Networks whose kernels are divided by their largest singular value (Miyato et al. 2018). */
  readonly spectralNormalization?: readonly NoInfer<N>[];
  /**
   * Generates samples [n, ...shape] from random inputs: images like `real` or the first field of
   * `data` with a range, or else numbers like the first field of float32. For text, an object.
   * Without it, the run makes no grids.
   */
  readonly generate?:
    | ((context: GenerateContext<N, NoInfer<I | C>, NoInfer<B>>) => Tensor)
    | TextSpec<N, NoInfer<D>, NoInfer<B>>;
  /** Generates images as `generate` does, but from a given one: variations of it, or inpainting. */
  readonly edit?: (
    context: GenerateContext<N, NoInfer<I | C>, NoInfer<B>>,
    source: EditSource,
  ) => Tensor;
  /**
   * A field of `data` with classes or captions. `generate` gets the class or caption of each sample
   * to generate, by the field's name.
   */
  readonly conditionedOn?: C;
  /**
   * Whether `generate` also works without the class of `conditionedOn`, and then draws classes by
   * itself. `sample` without `--class`, `evaluate` and the ONNX export call it that way.
   */
  readonly isClassOptional?: boolean;
  /**
   * With `isClassOptional`, if the first number of a random input selects the class: the interval
   * of that number for each class, in ascending order. Exports list each `median` as what to feed.
   */
  readonly classSelector?: {
    readonly input: string;
    readonly intervals: readonly { readonly start: number; readonly median: number }[];
  };
  readonly styles?: StylesSpec<NoInfer<N>, NoInfer<I>, NoInfer<C>, NoInfer<B>>;
  /**
   * Whether each grid is compared with the training images, for a warning when the model begins to
   * copy them.
   */
  readonly warnsOfCopies?: boolean;
  /**
   * Number of images that the evaluation `quality` generates, if `--quality-images` does not say
   * it. With this field, long runs have that evaluation by default.
   */
  readonly qualityImages?: number;
  readonly describe?: DescribeSpec<NoInfer<N>, NoInfer<D>, NoInfer<B>>;
  readonly predict?: PredictSpec<NoInfer<N>, NoInfer<D>, NoInfer<B>>;
  /**
   * The columns of a table whose rows `generate` returns, as [n, columns]: numbers, indices of
   * categories, and NaN for missing values.
   */
  readonly columns?: readonly GeneratedColumn[];
  /**
   * A name for each element of the vector in which networks read or write several fields side by
   * side, such as `town=Celle`. `--init-from` matches weights by them when columns or categories
   * have changed. Default: the inputs of `predict`, with classes one-hot.
   */
  readonly featureNames?: readonly string[];
  /**
   * Number of rows in a grid, of `gridColumns` images each. Default 8, or a multiple of the number
   * of classes.
   */
  readonly gridRows?: number;
}

export interface GeneratedColumn {
  readonly name: string;
  /** The names of its categories. Absent for numbers. */
  readonly names?: readonly string[];
  readonly format?: NumberFormat;
}

export function pictureGenerator({
  generate,
}: Pick<Recipe, 'generate'>): Exclude<Recipe['generate'], TextSpec> {
  return typeof generate === 'function' ? generate : undefined;
}

export function textGenerator({ generate }: Pick<Recipe, 'generate'>): TextSpec | undefined {
  return typeof generate === 'object' ? generate : undefined;
}

/** The recipe's own settings, which `--set NAME=VALUE` changes. */
export type Settings = Readonly<Record<string, number | string | boolean>>;

/** The fields of the data by name, as a recipe function can copy them into the recipe's `data`. */
// An interface cannot have an optional field beside an index signature that excludes undefined.
export type GivenData = Readonly<Record<string, DataSpec>> & {
  /** The images of the data: [height, width, channels], with the range [0, 1]. */
  readonly image: RealSpec;
  /** The labels of the data. Without any, there is one class. */
  readonly label: ClassSpec;
  readonly caption?: CaptionSpec;
};

/**
 * A column of a table, as its histogram describes it. In a private run that has noise, and leaves
 * out what few samples have.
 */
export interface GivenColumn {
  /** The column's name in the table, and that of its field. */
  readonly name: string;
  readonly field: string;
  /**
   * Whether values are missing or, in a private run, of categories that are too rare to be named.
   */
  readonly hasMissing: boolean;
  /**
   * For a column of numbers: bounds of its usual values, whether they are whole, and whether 0 is a
   * usual one beside these.
   */
  readonly numbers?: {
    readonly low: number;
    readonly high: number;
    readonly areWhole: boolean;
    readonly hasZeros: boolean;
  };
  /**
   * For a recipe that needs `columns: 'counts'`: the rows of each category or bin, and last those
   * without a value if `hasMissing`.
   */
  readonly counts?: readonly number[];
  /**
   * For such a recipe, in place of `numbers`: the first and the last number of each bin, and the
   * decimals of those between. Dates are days.
   */
  readonly ranges?: {
    readonly lows: readonly number[];
    readonly highs: readonly number[];
    readonly decimals: number;
  };
  /**
   * For a column of dates in such a recipe: the rows of each weekday from Monday on, and of each
   * hour if it has times.
   */
  readonly calendar?: { readonly weekdays: readonly number[]; readonly hours?: readonly number[] };
  readonly format?: NumberFormat;
}

/** How the numbers of a column are written. */
export interface NumberFormat {
  /**
   * The digits before the decimal point, filled with leading zeros, and those behind it, filled
   * with trailing ones.
   */
  readonly digits?: number;
  readonly decimals?: number;
  /**
   * The numbers are days since 1970, written as 2021-04-13, 2021-04-13 15:00, 2021-04-13 15:30,
   * 15:30 or 15:30:59.
   */
  readonly date?: 'day' | 'hour' | 'minute' | 'time' | 'seconds';
}

/** Statistics of the training split, for a recipe that needs `statistics`. */
export interface ImageStatistics {
  /** The mean of the pixels, from 0 to 1, estimated from some of the images. */
  readonly meanPixel: number;
  /** The samples of each class. Absent if the labels are no classes, or more than 1,000. */
  readonly classCounts?: readonly number[];
}

/** The most classes that `ImageStatistics` counts. */
export const mostCountedClasses = 1000;

/**
 * The arguments of a recipe function: a description of the data, and settings. They are stored with
 * the run, so that workers and resumed runs make the same recipe.
 */
export interface RecipeArguments<S extends Settings = Settings> {
  readonly data: GivenData;
  readonly real: RealSpec;
  /** Number of samples in the training split. */
  readonly samples: number;
  /**
   * The column of a table that is predicted, for a recipe that needs a `target`. `classCounts`: the
   * training samples of each class.
   */
  readonly target?: {
    readonly field: string;
    readonly column: string;
    readonly classCounts?: readonly number[];
    /** The least of its numbers. In a private run it is at most 0. */
    readonly least?: number;
    /**
     * In a time series: the name of a field that holds each row's last known target, for a baseline.
     * It is not in `data`. Declare it like the target, with `missing`.
     */
    readonly lastValueField?: string;
  };
  /** Absent in a private run, where they would reveal the data. */
  readonly statistics?: ImageStatistics;
  /** For a recipe that needs `imagePairs`: whether the test split has a target for each input. */
  readonly hasTestPairs?: boolean;
  /** The budget of a private run on a table. */
  readonly epsilon?: number;
  /** The columns of a table, in a private run and for a recipe that needs `columns`. */
  readonly columns?: readonly GivenColumn[];
  readonly settings: S;
  /** The base that `--init-from` names, if it has a config.json and the recipe has `bases`. */
  readonly base?: PretrainedBase;
}

/** The networks that a phase updates, in the order of their gradients in the phase's flat array. */
export function updatedNetworks({ updates }: Pick<Phase, 'updates'>): readonly string[] {
  return typeof updates === 'string' ? [updates] : updates;
}
