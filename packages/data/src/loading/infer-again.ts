/**
 * Infers the spec of a run whose reading is not the newest. What the model takes stays as it is: the
 * types of columns, the labels, the system prompt. The recipe has the sizes of its samples.
 */
import type { DataRequest } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import { inferSpec } from './infer-spec.ts';
import type { DatasetSpec } from './spec.ts';
import { knownChatsOf, knownTableOf, type StoredData } from './stored-data.ts';

/** Throws `data-invalid` or `disk`. */
export async function inferAgain(
  stored: StoredData,
  request: DataRequest,
  listings: Listings,
): Promise<DatasetSpec> {
  const { spec: before, earlier } = stored;
  const { files, reader, ...spec } = await inferSpec(
    {
      ...request,
      trainedTable: knownTableOf(stored),
      // Labels in arrays keep the names and values under which the model has learned them.
      findsClasses: before?.labels !== undefined,
      classOrder: before?.classOrder ?? earlier?.classOrder,
    },
    listings,
  );
  const dropsLabels = files.kind === 'samples' && earlier?.lacksLabels === true;
  return {
    ...spec,
    files: dropsLabels
      ? { ...files, layout: { ...files.layout, labels: 'none', testLabels: undefined } }
      : files,
    reader: reader.kind === 'chats' ? { ...reader, system: knownChatsOf(stored).system } : reader,
    pixels: before?.pixels ?? spec.pixels,
    labels: before?.labels,
    hasLearnedTest: before?.hasLearnedTest,
  };
}
