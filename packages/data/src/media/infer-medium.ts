/** Decides whether a folder holds music, sound or video, for a run without `--recipe`. */
import { isAbout, isAnyImage, isTable, isText } from '../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  type FileList,
  filesOf,
  grouped,
  type ListedFile,
} from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { counted, sized } from '../common/wording.ts';
import { findAnnotations } from '../layouts/annotations.ts';
import { areThumbnails, belongingTo } from '../layouts/belongings.ts';
import { inferDialect } from '../layouts/infer-dialect.ts';
import { media } from './kinds.ts';
import type { Medium, Source } from './medium.ts';
import { sourcesOf } from './survey-media.ts';

interface MediumSources {
  readonly medium: Medium;
  readonly sources: readonly Source[];
}

/** Files that one recipe would read. */
interface Candidate {
  readonly noun: string;
  readonly recipe: string;
  readonly files: readonly ListedFile[];
}

const otherData = [
  { noun: 'image', recipe: 'pictures', has: isAnyImage },
  { noun: 'table', recipe: 'numbers', has: isTable },
  { noun: 'text file', recipe: 'gpt', has: isText },
  { noun: 'NumPy file', recipe: 'points', has: (name: string) => /\.np[yz]$/i.test(name) },
] as const;

/**
 * The medium that the files are, or undefined if they are other data. Throws `data-invalid` if that
 * is in doubt, with the recipes to choose from.
 */
export async function guessMedium({ path, files }: FileList): Promise<Medium | undefined> {
  const { found, own, rival, verdict } = (await weigh(files)) ?? {};
  if (verdict !== 'unsure') return verdict === 'medium' ? found!.medium : undefined;
  const [one, other] = [own!, rival!].map(
    (each) => `${counted(each.files.length, each.noun)} (${sized(bytesOf(each.files))})`,
  );
  return refuseData(
    `${path} holds ${one} and ${other}, and a run learns one kind of data. Give --recipe ${own!.recipe} or --recipe ${rival!.recipe}.`,
  );
}

/** Refuses files of music, sound or video for a recipe that learns something else. */
export async function checkNoMedia(path: string, files: readonly ListedFile[]): Promise<void> {
  const { found, verdict } = (await weigh(files)) ?? {};
  if (found === undefined || verdict === 'other') return;
  const { medium, sources } = found;
  refuseData(
    `${path} holds ${counted(sources.length, medium.nouns.source)}, which this recipe does not read. Give --recipe ${medium.defaultRecipe}, or declare { medium: '${medium.kind}' } as the third argument of defineRecipe.`,
  );
}

/**
 * Weighs the largest medium against the files that do not belong to its sources. Either wins if it
 * has both more bytes and more files. Undefined if there are no media.
 */
async function weigh(files: readonly ListedFile[]) {
  const [found, ...lesser] = await mediaAmong(files);
  if (found === undefined) return undefined;
  const own = candidateOf(found);
  const taken = new Set([found, ...lesser].flatMap(({ sources }) => filesOf(sources)));
  const rest = withoutBelongings(
    found.sources,
    files.filter((file) => !taken.has(file) && !isAbout(baseOf(file.name))),
  );
  const isSmaller = (some: readonly ListedFile[]): boolean =>
    some.length < own.files.length && bytesOf(some) <= bytesOf(own.files);
  const rivalAmong = (others: readonly ListedFile[]): Candidate | undefined =>
    [...otherCandidates(others), ...lesser.map(candidateOf)]
      .filter((each) => !isSmaller(each.files))
      .toSorted((one, other) => bytesOf(other.files) - bytesOf(one.files))[0];
  // Tables are read only if they would decide.
  const rival = rivalAmong(rest) && rivalAmong(await withoutAnnotations(found.sources, rest));
  const isLarger = (some: readonly ListedFile[]): boolean =>
    some.length >= own.files.length && bytesOf(some) > bytesOf(own.files);
  const verdict = rival === undefined ? 'medium' : isLarger(rival.files) ? 'other' : 'unsure';
  return { found, own, rival, verdict } as const;
}

const candidateOf = ({ medium, sources }: MediumSources): Candidate => ({
  noun: medium.nouns.source,
  recipe: medium.defaultRecipe,
  files: sources,
});

const otherCandidates = (files: readonly ListedFile[]): Candidate[] =>
  [...grouped(files, ({ name }) => otherData.find(({ has }) => has(name)))].flatMap(([kind, own]) =>
    kind === undefined ? [] : [{ ...kind, files: own }],
  );

/** The media that the files have, the largest first. Performances of a score count for nothing. */
async function mediaAmong(files: readonly ListedFile[]): Promise<MediumSources[]> {
  const all: MediumSources[] = [];
  for (const medium of media)
    if (files.some(({ name }) => medium.reads(name)))
      all.push({ medium, sources: await sourcesOf(medium, files, false) });
  const scores = all.flatMap(({ medium, sources }) => (medium.isScore === true ? sources : []));
  const bytesIn = ({ medium, sources }: MediumSources): number => {
    const performances = belongingTo(medium.isScore === true ? [] : scores, sources);
    return 2 * performances.size > sources.length ? -1 : bytesOf(sources);
  };
  return all
    .map((found) => ({ ...found, bytes: bytesIn(found) }))
    .filter(({ sources, bytes }) => sources.length > 0 && bytes >= 0)
    .toSorted((one, other) => other.bytes - one.bytes);
}

/** Images with a short sound or film each are data themselves. Thumbnails and covers are not. */
function withoutBelongings(sources: readonly Source[], files: readonly ListedFile[]): ListedFile[] {
  const belongings = belongingTo(sources, files);
  const images = [...belongings].filter(({ name }) => isAnyImage(name));
  const areData = !areThumbnails(images, sources) && !sources.every(({ name }) => isAnyImage(name));
  return files.filter((file) => !belongings.has(file) || (areData && isAnyImage(file.name)));
}

/** Drops the tables and lists that name sources. */
async function withoutAnnotations(
  sources: readonly Source[],
  files: readonly ListedFile[],
): Promise<ListedFile[]> {
  const { found } = await findAnnotations(sources, files, inferDialect);
  const naming = new Set(found.flatMap((each) => (each.rows.length > 0 ? each.files : [])));
  return files.filter((file) => !naming.has(file));
}
