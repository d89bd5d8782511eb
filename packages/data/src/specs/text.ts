/** How texts are read, as plain JSON. `infer-text.ts` makes it, and `openText` follows it. */
import { z } from 'zod';
import type { ReadOptions } from '../common/data-request.ts';
import { encodedAs, tableFormat } from './rows.ts';

const fileFormat = tableFormat.extend({
  /** The column of a table that holds its texts. */
  column: z.string().optional(),
});

/** The format of each file. The last one holds for all further files. */
const fileFormats = z.array(fileFormat);

/** The part of a spec that texts and chats share. */
export const textFormats = z.object({
  formats: fileFormats,
  /** For a test split that has tables of its own. They may be replaced during a run. */
  test: z.object({ sha256: z.string(), formats: fileFormats }).optional(),
});

export const textSpecSchema = textFormats.extend({
  kind: z.literal('text'),
});

export type FileFormat = z.infer<typeof fileFormat>;
export type TextFormats = z.infer<typeof textFormats>;
export type TextSpec = z.infer<typeof textSpecSchema>;

/** The files of a split of texts or chats. */
export interface TextFiles {
  readonly source: string;
  readonly paths: readonly string[];
  /**
   * Whether the test split has files of its own. Otherwise it is a part of the text in these files.
   */
  readonly isOfSplit: boolean;
  readonly notes: readonly string[];
}

export interface TextFile extends FileFormat {
  readonly path: string;
}

/** Pairs the files of a split with their formats. */
export function withFormats(
  spec: TextFormats,
  { paths, isOfSplit }: TextFiles,
  { split, holdOut }: Pick<ReadOptions, 'split' | 'holdOut'>,
): TextFile[] {
  const isTest = split === 'test' && isOfSplit && holdOut === undefined;
  // A test split without tables has no formats of its own.
  const formats = isTest
    ? (spec.test?.formats ?? [encodedAs(spec.formats[0]?.encoding)])
    : spec.formats;
  return paths.map((path, index) => ({ path, ...(formats[index] ?? formats.at(-1)) }));
}
