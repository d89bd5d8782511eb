/**
 * The interface of a kind of output, such as images or text. The coordinator knows no more of any
 * kind than this. It has workers generate numbers, and a kind turns those into files and scores.
 */
import type { DatasetSpec, PixelImage } from '@lockstep/data/core';
import type { GenerateRequest, Logger, OptionTable, Recipe, Tf, ValuesOf } from '@lockstep/shared';
import type { ReportPage } from './report.ts';
import type { StoredRun } from './stored-run.ts';
import type { RunDescription, TrainedModel } from './trained-model.ts';

export interface OutputKind<
  SampleTable extends OptionTable = OptionTable,
  EvaluateTable extends OptionTable = OptionTable,
> {
  /** The name in messages, as in "it generates text". */
  readonly name: string;
  /** The flags that the kind adds to commands. Kinds that share a flag share its definition. */
  readonly flags: { readonly sample: SampleTable; readonly evaluate: EvaluateTable };
  /** Whether `sample` prints samples. Its log then goes to standard error. */
  readonly printsSamples?: boolean;
  /** The flags in the `sample` command that is suggested after a run. */
  readonly exampleFlags?: string;
  /** Whether a recipe generates this kind, or predicts it from given samples. */
  matches(recipe: Recipe): boolean;
  /** Undefined if the run may show nothing. */
  createPreviewer(run: RunDescription, log: Logger): Promise<Previewer | undefined>;
  /** Plans `coordinator sample`. Throws `usage` for flags that do not apply, another kind's too. */
  planSamples(context: SamplingContext, flags: TypedFlags<SampleTable>): Promise<SamplingPlan>;
  /** Computes the scores of `coordinator evaluate`. Throws `usage` as `planSamples` does. */
  evaluate?(context: CommandContext, flags: TypedFlags<EvaluateTable>): Promise<Evaluation>;
  /** Whether `evaluate` needs `context.inProcess`, and no worker. */
  readonly evaluatesInProcess?: boolean;
  /**
   * Whether `evaluate` itself opens the samples of a run with this spec, or those that
   * `inProcess.dataFlags` choose. The training data need not be there any more.
   */
  opensOwnData?(spec: DatasetSpec): boolean;
}

/** The flags that were typed, without defaults. `count` and `seed` belong to every kind. */
export type TypedFlags<Table extends OptionTable> = Partial<ValuesOf<Table>> & {
  readonly count?: number | undefined;
  readonly seed?: number | undefined;
};

export interface SamplingContext {
  readonly model: Omit<TrainedModel, 'generate' | 'scoreQuality'>;
  /** `--seed`, or its default. */
  readonly seed: number;
  readonly log: Logger;
  /** For a kind with `printsSamples`: called with each further piece of the texts. */
  readonly onText?: ((text: string) => void) | undefined;
  /** Whether nobody reads the log. Checks that only write to it are then left out. */
  readonly isUnlogged?: boolean;
}

export interface CommandContext extends SamplingContext {
  readonly model: TrainedModel;
  /** Reads another run, such as a classifier that scores this one. */
  openModel(runDirectory: string): Promise<TrainedModel>;
  /** Present for a kind with `evaluatesInProcess`. */
  readonly inProcess?: InProcess | undefined;
}

/** What a kind needs to run a model in the command's own process, as `coordinator predict` does. */
export interface InProcess {
  readonly tf: Tf;
  readonly run: StoredRun;
  /** `--memory-mb`, in bytes. */
  readonly memoryBytes: number | undefined;
  readonly dataFlags: Partial<Record<'data' | 'fields' | 'splits', string | undefined>>;
  /** Returns a function that logs how much of `what` is done. */
  logProgress(what: string): (share: number) => void;
}

/** Files are made one at a time, since there may be 50,000. */
export type OutputFiles = AsyncIterable<readonly [name: string, content: string | Uint8Array]>;

export interface SamplingPlan {
  /** The plural by which the log calls the samples. */
  readonly noun: string;
  readonly request: GenerateRequest;
  /** The end of the directory's name, such as the class that was asked for. */
  readonly suffix?: string | undefined;
  files(values: Float32Array): OutputFiles;
  readonly images?: (values: Float32Array) => GeneratedImage[];
  /** Also passes to `onText` what it has not got yet. */
  readonly texts?: (values: Float32Array) => string[];
}

/** Its `pixels` are bytes, [height, width, channels]. */
export interface GeneratedImage extends PixelImage {
  /** Encodes the file that `coordinator sample` writes. */
  png(): Promise<Buffer>;
}

/** A previewer renders the samples that a run generates every so many steps. */
export interface Previewer {
  /** The word with which the log announces a preview: 'Images'. */
  readonly title: string;
  /** The format of a preview. The live page and TensorBoard show both. */
  readonly format: 'png' | 'txt';
  readonly request: Pick<GenerateRequest, 'count' | 'writing' | 'input' | 'imageSize'>;
  render(values: Float32Array): Promise<Preview>;
  /** Logs a warning if samples copy the training data. It never rejects. */
  checkCopies?(step: number, values: Float32Array): Promise<void>;
}

export interface Preview {
  readonly bytes: Uint8Array;
  /**
   * A second file beside a PNG. The live page plays it if `playableTypes` has its ending. `remark`
   * mentions it in the log.
   */
  readonly attachment?: {
    readonly ending: string;
    readonly bytes: Uint8Array;
    readonly remark: string;
  };
}

export interface Evaluation {
  /** The content of evaluation.json. */
  readonly results: object;
  /** The content of report.html. Its `notice` is logged as a warning too. */
  readonly page: ReportPage;
  /** The lines for the log. */
  readonly summary: readonly string[];
}
