/** The interface of a kind of data. `readers.ts` lists the implementations. */
import type { Dataset } from '../common/dataset.ts';
import type { DataRequest, ReadOptions } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import type { KnownTable } from '../specs/tables.ts';
import type { OpenOptions } from '../text/token-file.ts';
import type { DataPlan, Found } from './found.ts';
import type { FilesSpec, ReaderSpec } from './spec.ts';

/** The guess at the files of a data set. */
export interface GuessedFiles {
  readonly files: FilesSpec;
  /** Of a table: the test tables beside it. A column that they lack is the target. */
  readonly testsBeside?: readonly string[] | undefined;
}

export interface InferenceRequest extends DataRequest {
  /** For a model that has been trained already: what is known of its table, whose columns it keeps. */
  readonly trainedTable?: KnownTable | undefined;
}

/** Every method throws `data-invalid` for data that it cannot read. */
export interface Reader<Spec extends ReaderSpec = ReaderSpec, Files extends Found = Found> {
  /** Guesses how the files of a new run become samples. */
  infer(
    found: Files,
    request: InferenceRequest,
    listings: Listings,
    guessed: GuessedFiles,
  ): Promise<Spec>;
  /**
   * Adds to a spec how the tables of the test split are read. It guesses only if the spec does not
   * describe these files yet: they are new, or have been replaced.
   */
  withTestSplit?(
    spec: Spec,
    plan: DataPlan<Files>,
    request: Pick<DataRequest, 'table' | 'encoding'>,
  ): Promise<Spec>;
  /** Opens the split `plan.split` as the spec says, without any guess. */
  open(spec: Spec, plan: DataPlan<Files>, opening: OpenOptions): Promise<Dataset>;
  /** Whether a share of data without a test split is held out, also without `--hold-out`. */
  readonly holdsOutByDefault?: true;
}

export function readOptionsOf({
  spec,
  path,
  split,
  recipe,
  tokenizer,
  packing,
}: DataPlan): ReadOptions {
  const { fields, holdOut, isPrivate } = spec;
  return { path, split, recipe, tokenizer, packing, fields, holdOut, isPrivate };
}
