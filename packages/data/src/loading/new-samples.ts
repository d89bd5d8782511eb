/** The interface of the samples that a trained model is asked about. */
import type { LockstepError } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import type { Table } from '../rows/table.ts';
import type { TableFormat } from '../specs/rows.ts';
import type { KnownTable } from '../specs/tables.ts';

/** How a run read its data. */
export interface TrainingRequest extends Pick<DataRequest, 'fields' | 'pictureSize'> {
  readonly known: KnownTable;
}

/** One sample or several, as the functions of a recipe get them. */
export interface ModelSample {
  /** The numbers of each input of the model, sample after sample. */
  readonly values: readonly ArrayLike<number>[];
  /**
   * The cells of a program's rows that hold something that the model does not know, and that are
   * read as missing. `row` counts within these samples.
   */
  readonly unread: readonly {
    readonly row: number;
    readonly column: string;
    readonly cell: string;
  }[];
}

export interface NewSample {
  readonly count: number;
  /** Identifies a sample beside its answer: the cells of its row, or the name of its file. */
  cellsAt(row: number): readonly string[];
  /** The row as its file has it, if that is a file of text. */
  textAt?(row: number): string | undefined;
  /** The samples as the model gets them, or why the image of the only one cannot be read. */
  readonly sample: ModelSample | LockstepError;
}

export interface NewSamples extends Pick<
  Table,
  'names' | 'separator' | 'isFromSpreadsheet' | 'notes'
> {
  readonly hasDecimalComma: boolean;
  /** Warnings about cells whose meaning had to be guessed, or that are read as missing. */
  readonly warnings?: readonly string[];
  readonly samples: AsyncIterable<NewSample>;
}

/** `--sheet` and `--encoding` of a new table. The encoding of the run's own data says nothing of it. */
export type FileChoices = Pick<TableFormat, 'sheet' | 'encoding'>;

export interface SampleSource {
  /**
   * Opens a file or a folder. The rows of a table of columns come in parts of batches of `batchSize`,
   * and images one by one. Throws `data-invalid`, also while samples are read.
   */
  open(path: string, choices?: FileChoices, batchSize?: number): Promise<NewSamples>;
  /** Reads the values of a program in the same way: rows as objects, or the paths of images. */
  of(values: readonly unknown[], batchSize: number): AsyncIterable<NewSample>;
}
