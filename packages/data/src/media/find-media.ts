/**
 * Decides whether the files below `--data` are music, sound or video, and which of them, with their
 * splits and classes.
 */
import type { DataChoices } from '../common/data-request.ts';
import { baseOf, type FileList, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { isAbout, isAnyPicture, isTable, isText } from '../common/file-kinds.ts';
import { refuseData } from '../common/refuse-data.ts';
import { counted, someFiles } from '../common/wording.ts';
import { findAnnotations } from '../layouts/annotations.ts';
import { type Layout, layoutOf } from '../layouts/layout.ts';
import type { SampleSets } from '../layouts/sample-set.ts';
import { usualHoldOut } from './held-out.ts';
import { media } from './kinds.ts';
import type { Medium, Source } from './medium.ts';
import { mediumNamed } from './recipe-medium.ts';

export interface FoundMedia extends SampleSets {
  readonly format: 'media';
  readonly kind: string;
}

/** `read`: the files of both splits, and those that give their labels. */
type MediaLayout = FoundMedia & Pick<Layout, 'read' | 'decisions'>;

/**
 * `kind`: the medium that the recipe needs. Without one, it is guessed, and undefined is returned
 * for other data. Throws `data-invalid`.
 */
export async function mediaLayoutOf(
  list: FileList,
  kind: string | undefined,
  choices: DataChoices,
): Promise<MediaLayout | undefined> {
  const { medium, sources = [] } =
    (await (kind === undefined ? guessSources(list) : sourcesOfKind(kind, list))) ?? {};
  if (medium === undefined) return undefined;
  if (choices.captions !== undefined)
    refuseData(
      `--captions is for images, and ${list.path} holds ${medium.nouns.source}s. Drop it.`,
    );
  const filesOf = (some: readonly Source[]): Set<string> =>
    new Set(some.flatMap((each) => each.parts ?? each).map(({ name }) => name));
  const own = filesOf(sources);
  const annotations = await findAnnotations(sources, list.files.filter(({ name }) => !own.has(name))); // prettier-ignore
  // Tokens are continued whatever their class, so their folders are mere albums.
  const labels = choices.labels ?? (medium.tokensOf === undefined ? undefined : 'none');
  const survey = { list, samples: sources, companions: new Map(), annotations };
  const { train, test, ...layout } = layoutOf(
    survey,
    { ...choices, labels, captions: 'none', usualHoldOut },
    false,
  );
  const read = filesOf(layout.read);
  return {
    format: 'media',
    kind: medium.kind,
    train,
    test,
    read: list.files.filter(({ name }) => read.has(name)),
    decisions: layout.decisions.filter(({ topic }) => topic !== 'captions'),
  };
}

interface FoundSources {
  readonly medium: Medium;
  readonly sources: readonly Source[];
}

/** The sources of the medium that a recipe needs. Throws `data-invalid` if there are none. */
async function sourcesOfKind(kind: string, { path, files }: FileList): Promise<FoundSources> {
  const medium = mediumNamed(kind);
  const sources = await sourcesOf(medium, files, true);
  if (sources.length > 0) return { medium, sources };
  const found = files.length === 0 ? 'is empty' : `has only ${someFiles(files)}`;
  return refuseData(
    `The recipe learns ${kind}, and ${path} ${found}. Give --data a folder of ${medium.nouns.source}s, or leave out --recipe.`,
  );
}

/**
 * The medium that has more of the files than any other data has. A transcript, or the thumbnail of
 * an animation, has the name of its source, and does not count. Images with a sound or a film
 * beside each are images.
 */
async function guessSources({ files }: Pick<FileList, 'files'>): Promise<FoundSources | undefined> {
  const candidates: FoundSources[] = [];
  for (const medium of media)
    if (files.some(({ name }) => medium.reads(name)))
      candidates.push({ medium, sources: await sourcesOf(medium, files, false) });
  const [most] = candidates.toSorted((one, other) => other.sources.length - one.sources.length);
  if (most === undefined) return undefined;
  const sources = new Map(most.sources.map(({ name }) => [withoutEnding(name), name]));
  const belongs = (name: string): boolean => {
    const source = sources.get(withoutEnding(name));
    return source !== undefined && (!isAnyPicture(name) || isAnyPicture(source));
  };
  const others = files.filter(({ name }) => isOtherData(name) && !belongs(name));
  return most.sources.length > others.length ? most : undefined;
}

const isOtherData = (name: string): boolean =>
  (isAnyPicture(name) || isTable(name) || isText(name) || /\.np[yz]$/i.test(name)) &&
  !isAbout(baseOf(name));

async function sourcesOf(
  medium: Medium,
  files: readonly ListedFile[],
  isAsked: boolean,
): Promise<readonly Source[]> {
  const reader = await medium.loadReader();
  return (
    (await reader.sourcesAmong?.(files, isAsked)) ?? files.filter(({ name }) => medium.reads(name))
  );
}

/** Refuses files of music, sound or video for a recipe that learns something else. */
export async function checkNoMedia(path: string, files: readonly ListedFile[]): Promise<void> {
  const { medium, sources = [] } = (await guessSources({ files })) ?? {};
  if (medium !== undefined)
    refuseData(
      `${path} holds ${counted(sources.length, medium.nouns.source)}, which this recipe does not read. Give --recipe ${medium.usualRecipe}, or declare { medium: '${medium.kind}' } as the third argument of defineRecipe.`,
    );
}
