/**
 * The list of the readers, by the `kind` in a spec. Each is loaded when it is needed, so a run loads
 * the code of its own kind of data only.
 */
import { isPacked } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Reader } from './reader.ts';
import type { FilesSpec, ReaderSpec } from './spec.ts';

const tables = async () => (await import('../tables/reader.ts')).tableReader;

export const readers = {
  arrays: async () => (await import('./readers/arrays.ts')).arrayReader,
  images: async () => (await import('./readers/images.ts')).imageReader,
  'sample-arrays': async () => (await import('./readers/images.ts')).sampleArrayReader,
  text: async () => (await import('./readers/text.ts')).textReader,
  media: async () => (await import('./readers/media.ts')).mediaReader,
  table: tables,
  'pixel-table': tables,
  chats: async () => (await import('../chats/reader.ts')).chatReader,
  'image-pairs': async () => (await import('../pairs/reader.ts')).pairReader,
} satisfies Record<ReaderSpec['kind'], () => Promise<Reader>>;

export const loadReader = (kind: ReaderSpec['kind']): Promise<Reader> => readers[kind]();

/** The reader that some files need. */
export function readerKindOf(files: FilesSpec, request: DataRequest): ReaderSpec['kind'] {
  if (files.kind === 'mnist') return 'arrays';
  if (files.kind === 'pairs') return 'image-pairs';
  if (files.kind === 'samples') return files.candidates.format;
  const { format } = files.kind === 'file' ? files : files.train;
  if (format === 'text') return isPacked(request) ? 'chats' : 'text';
  return format === 'table' ? 'table' : 'arrays';
}
