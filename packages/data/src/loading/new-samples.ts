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

/** A sample as the functions of a recipe get it. */
export interface ModelSample {
  /** The numbers of each input of the model. */
  readonly values: readonly ArrayLike<number>[];
  /** The cells that hold something that the model does not know, and that are read as missing. */
  readonly unread: readonly { readonly column: string; readonly cell: string }[];
}

export interface NewSample {
  /** Where the sample is, for messages: 'line 3', or the name of an image's file. */
  readonly location: string;
  /** Identifies the sample beside its answer: the cells of its row, or the name of its file. */
  readonly cells: readonly string[];
  /** The sample as the model gets it, or why its image cannot be read. */
  readonly sample: ModelSample | LockstepError;
}

export interface NewSamples extends Pick<
  Table,
  'names' | 'separator' | 'isFromSpreadsheet' | 'notes'
> {
  readonly hasDecimalComma: boolean;
  /** Warnings about cells whose meaning had to be guessed. */
  readonly warnings?: readonly string[];
  readonly samples: AsyncIterable<NewSample>;
}

/** `--sheet` and `--encoding` of a new table. The encoding of the run's own data says nothing of it. */
export type FileChoices = Pick<TableFormat, 'sheet' | 'encoding'>;

export interface SampleSource {
  /** Opens a file or a folder. Throws `data-invalid`, also while samples are read. */
  open(path: string, choices?: FileChoices): Promise<NewSamples>;
  /**
   * Reads a value of a program: a row as an object, or the path of an image. `location` is for
   * messages. Throws `data-invalid`.
   */
  of(value: unknown, location: string): Promise<ModelSample>;
}
