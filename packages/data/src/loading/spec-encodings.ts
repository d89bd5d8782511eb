/** Reads and replaces the encodings of the tables and texts in a spec. */
import { encodedAs, type TableFormat } from '../specs/rows.ts';
import type { DatasetSpec } from './spec.ts';

/** Undefined stands for UTF-8. */
export interface Encodings {
  readonly train: string | undefined;
  readonly test: string | undefined;
}

/** The encoding of a spec's training split. */
export function encodingOf({ files, reader }: DatasetSpec): string | undefined {
  if (files.kind === 'samples') return files.encoding;
  if ('formats' in reader) return reader.formats[0]?.encoding;
  return 'encoding' in reader ? reader.encoding : undefined;
}

/** The spec, with its tables and texts read in these encodings. */
export function withEncodings(spec: DatasetSpec, { train, test }: Encodings): DatasetSpec {
  const { reader } = spec;
  if (reader.kind === 'table' || reader.kind === 'pixel-table') {
    const ofTest = reader.test && { test: recoded(reader.test, test) };
    return { ...spec, reader: { ...recoded(reader, train), ...ofTest } as typeof reader };
  }
  if (reader.kind === 'arrays') return { ...spec, reader: { ...reader, ...encodedAs(train) } };
  if (reader.kind !== 'text' && reader.kind !== 'chats') return spec;
  const formats = reader.formats.map((format) => recoded(format, train));
  const ofTest = reader.test && {
    test: { ...reader.test, formats: reader.test.formats.map((format) => recoded(format, test)) },
  };
  return { ...spec, reader: { ...reader, formats, ...ofTest } };
}

function recoded<Format extends TableFormat>(format: Format, encoding: string | undefined): Format {
  return format.encoding === encoding ? format : { ...format, encoding };
}
