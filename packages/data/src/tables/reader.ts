/** Tables whose columns are fields, or whose rows are the pixels of images. */
import { dirname, join } from 'node:path';
import { sha256OfFiles } from '../common/file-identity.ts';
import type { Listings } from '../common/listings.ts';
import { selected } from '../loading/apply-spec.ts';
import {
  filesOfSplit,
  type FoundSplits,
  refuseOtherFormat,
  splitOnDisk,
} from '../loading/found.ts';
import { searchFor } from '../loading/infer-search.ts';
import { type Reader, readOptionsOf } from '../loading/reader.ts';
import type { TableFiles, TableSpec } from '../specs/tables.ts';
import { inferTable } from './infer-table.ts';
import { inferTestTable } from './infer-test-table.ts';
import { hasOwnTestRows, openTable } from './table-dataset.ts';

export const tableReader: Reader<TableSpec, FoundSplits> = {
  infer: async (found, request, listings, { testsBeside }) =>
    inferTable(await tableFilesOf(found, testsBeside, listings), {
      ...request,
      ...searchFor(request, request.path!, listings),
    }),
  async withTestSplit(spec, { found }, request) {
    const { format, paths } = filesOfSplit(found, 'test');
    if (format !== 'table' || spec.test?.sha256 === (await sha256OfFiles(paths))) return spec;
    return inferTestTable(spec, { train: found.train.paths, test: paths }, request);
  },
  async open(spec, plan) {
    const { found } = plan;
    const split = splitOnDisk(plan);
    const files = filesOfSplit(found, hasOwnTestRows(spec, found) ? 'train' : split);
    const { format, paths } = files;
    if (format !== 'table') refuseOtherFormat(found, files);
    const tables = { ...found, train: found.train.paths, test: split === 'test' ? paths : [] };
    const dataset = await openTable(spec, tables, { ...readOptionsOf(plan), split });
    return { ...selected(dataset, plan), paths };
  },
};

/** The tables from which a target is guessed. A contest has an example of answers beside its test split. */
async function tableFilesOf(
  found: FoundSplits,
  test: readonly string[] = [],
  listings: Listings,
): Promise<TableFiles> {
  const folder = test[0] === undefined ? undefined : await listings.folder(dirname(test[0]));
  const example = folder?.files.find((name) => /submission.*\.csv$/i.test(name));
  return { train: found.train.paths, test, exampleAnswers: example && join(folder!.path, example) };
}
