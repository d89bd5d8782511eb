/** Sorts the files of a folder into samples, what belongs to them, and what describes them. */
import { type FileList, filesOf, type ListedFile } from '../common/file-list.ts';
import { type Annotations, findAnnotations } from './annotations.ts';
import type { DialectOf } from './annotation-rows.ts';
import { findCompanions } from './companions.ts';
import { createFoldersOf } from './folder-names.ts';
import type { SampleKind } from './sample-kind.ts';
import type { Samples } from './splits.ts';

export interface FileInventory {
  readonly list: FileList;
  /** The samples of all splits, with the annotations that name any. */
  readonly all: Samples;
  readonly companions: ReadonlyMap<string, readonly ListedFile[]>;
  readonly annotations: Annotations;
}

/** `candidates`: the files of the list that are of this kind. */
export async function surveyOf(
  list: FileList,
  candidates: readonly ListedFile[],
  kind: SampleKind,
  skipsCompanions: boolean,
  dialectOf: DialectOf,
  encoding: string | undefined,
): Promise<FileInventory> {
  const companions = skipsCompanions
    ? findCompanions(candidates, kind)
    : new Map<string, ListedFile[]>();
  const leftOut = new Set([...companions.values()].flat());
  const own = new Set(filesOf(candidates));
  const samples = candidates.filter((file) => !leftOut.has(file));
  const others = list.files.filter((file) => !own.has(file));
  const annotations = await findAnnotations(samples, others, dialectOf, encoding);
  const all = {
    path: list.path,
    kind,
    samples,
    annotations: annotations.found.filter(({ rows }) => rows.length > 0),
    foldersOf: createFoldersOf(),
  };
  return { list, all, companions, annotations };
}
