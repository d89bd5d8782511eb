/** Tells whether an earlier stage of a model has trained on samples that a run holds out. Pure. */
import { sep } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { StageData, StoredData } from '@lockstep/data/core';
import { sha256 } from '@lockstep/shared';
import { areAllMarked } from '../../training/data/file-marks.ts';

/** What is known of a run's data. */
export interface RunData extends Pick<StageData, 'source' | 'place' | 'fileMarks' | 'sha256'> {
  /** `--hold-out` and `--group-by`. */
  readonly holdOut: number | undefined;
  readonly groupBy: string | undefined;
  readonly isPrivate: boolean;
  /** The number of training samples, if its recipe was told that. */
  readonly samples: number | undefined;
  readonly data: Pick<StoredData, 'spec' | 'earlier' | 'decisions'> | undefined;
}

/** How a run gets its test split: as a share of the training data, or from files of its own. */
export type TestSplit = 'share' | { readonly fileMarks: readonly string[] };

/** The spelling of dates changes no split, and the rules that earlier runs stored lack it. */
const withoutSpelling = (name: string, value: unknown): unknown =>
  name === 'isMonthFirstWithPoints' ? undefined : value;
const hashOf = (value: unknown): string =>
  sha256(JSON.stringify(value, withoutSpelling)).slice(0, 16);

export function describeStage({ samples, data, ...facts }: RunData): StageData {
  const spec = data?.spec;
  const known = { ...facts, hasLearnedTest: spec?.hasLearnedTest };
  // Readers that have been corrected since may have chosen other samples.
  if (spec === undefined || data!.earlier !== undefined) return known;
  const { files, reader } = spec;
  const layout = files.kind === 'samples' ? files.layout : undefined;
  const isGrouped = (layout?.groupBy ?? 'none') !== 'none';
  // Groups are drawn class by class, so the labels decide the split too.
  const groups =
    reader.kind === 'table'
      ? [reader.timeOrder, reader.groupColumn, reader.groupColumn !== undefined && reader.schema]
      : reader.kind === 'chats'
        ? reader.groupBy
        : layout === undefined
          ? spec.groupBy
          : [layout.groupBy, isGrouped && layout.labels];
  const trainingPart = layout && hashOf([layout.splits.train, layout.splits.setAside]);
  // Rows of chats are packed, and a text's windows have any length: neither says what was split.
  const size =
    reader.kind === 'chats'
      ? data!.decisions.find(({ topic }) => topic === 'chats')?.value
      : reader.kind === 'text' || samples === undefined
        ? areAllMarked(facts.fileMarks) || undefined
        : samples;
  const splitRule = size === undefined ? undefined : hashOf([groups, trainingPart, size]);
  return { ...known, trainingPart, splitRule };
}

/** Whether the data of `inner` lies in a folder of which `outer` may have read unmarked files. */
function mayContain(outer: StageData, inner: StageData): boolean {
  return (
    outer.place !== undefined &&
    inner.place?.startsWith(outer.place + sep) === true &&
    !areAllMarked(outer.fileMarks)
  );
}

/** Whether two runs have files in common. Data in the same place may have grown since. */
export function sharesData(one: StageData, other: StageData): boolean {
  return (
    one.place === other.place ||
    mayContain(one, other) ||
    mayContain(other, one) ||
    one.sha256 === other.sha256 ||
    one.fileMarks.some((mark) => other.fileMarks.includes(mark))
  );
}

/** Whether `earlier` has trained on samples of the test split of `own`, or may have. */
export function mayHaveLearned(earlier: StageData, own: StageData, test: TestSplit): boolean {
  if (test !== 'share') {
    const isRepartitioned =
      earlier.place === own.place &&
      earlier.trainingPart !== undefined &&
      own.trainingPart !== undefined &&
      earlier.trainingPart !== own.trainingPart;
    return (
      isRepartitioned ||
      (earlier.hasLearnedTest === true && earlier.sha256 === own.sha256) ||
      // One file may hold both splits.
      test.fileMarks.some(
        (mark) => earlier.fileMarks.includes(mark) && !own.fileMarks.includes(mark),
      )
    );
  }
  if (!sharesData(earlier, own)) return false;
  if (earlier.hasLearnedTest || earlier.isPrivate !== own.isPrivate) return true;
  if (earlier.holdOut !== own.holdOut) return true;
  if (earlier.sha256 === own.sha256 && earlier.groupBy === own.groupBy) return false;
  // The hash also covers how the samples are read, such as the size of images.
  return (
    own.splitRule === undefined ||
    earlier.splitRule !== own.splitRule ||
    !isDeepStrictEqual(earlier.fileMarks, own.fileMarks)
  );
}
