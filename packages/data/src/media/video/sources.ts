/** Finds the videos among the files of a folder. */
import { dirname } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { baseOf, bytesOf, folderOf, grouped, type ListedFile } from '../../common/file-list.ts';
import { isAnyPicture } from '../../common/file-kinds.ts';
import { readStart } from '../../images/headers.ts';
import { isAnimated } from '../../images/pictures.ts';
import { type Source, UnusableSource } from '../medium.ts';
import { evenlySpaced } from './evenly-spaced.ts';
import { isFilm, mayBeAnimated } from './names.ts';
import { readStill } from './open-footage.ts';
import { cellOf } from './sheet.ts';

/**
 * The most files whose start is read to tell animations from stills, and the most images that are
 * decoded to tell sheets from frames.
 */
const [mostStarts, mostDecoded] = [32, 4];

/** Films and animations; if the recipe asks for video, also sprite sheets and frames. */
export async function sourcesAmong(
  files: readonly ListedFile[],
  isAsked: boolean,
): Promise<readonly Source[]> {
  const images = files.filter(({ name }) => isAnyPicture(name) || mayBeAnimated(name));
  const candidates = files.filter(({ name }) => mayBeAnimated(name));
  // Each ending is judged by itself, so that the thumbnails of animations are not taken with them.
  const byEnding = [
    ...grouped(candidates, ({ name }) => name.slice(name.lastIndexOf('.')).toLowerCase()).values(),
  ];
  const usual = new Set(byEnding.filter(areMostlyAnimated).flat());
  const animated = isAsked
    ? new Set(candidates.filter((file) => usual.has(file) || hasFrames(file)))
    : usual;
  const [moving, stills] = [
    files.filter((file) => isFilm(file.name) || animated.has(file)),
    images.filter((file) => !animated.has(file)),
  ];
  // Phones keep a short film beside each photo, and such a folder is one of photos.
  if (!isAsked)
    return moving.length > stills.length || animated.size === moving.length ? moving : [];
  // Beside as many videos, stills are their thumbnails. Numbered ones would pass for frames.
  if (moving.length >= stills.length) return moving;
  return [...moving, ...((await areSheets(stills)) ? stills : sequencesOf(stills))];
}

function areMostlyAnimated(files: readonly ListedFile[]): boolean {
  const some = evenlySpaced(files, mostStarts);
  return 2 * some.filter(hasFrames).length > some.length;
}

function hasFrames({ path }: ListedFile): boolean {
  try {
    return isAnimated(readStart(path));
  } catch (error) {
    // Whoever reads the file says why it cannot be read.
    if (error instanceof LockstepError) return false;
    throw error;
  }
}

async function areSheets(stills: readonly ListedFile[]): Promise<boolean> {
  for (const { path } of evenlySpaced(stills, mostDecoded)) {
    const picture = await readStill(path).catch((error: unknown) => {
      if (!(error instanceof UnusableSource)) throw error;
    });
    if (picture === undefined || cellOf(picture) === undefined) return false;
  }
  return true;
}

const lastNumber = /\d+(?=\D*\.\w+$)/;

/**
 * Images whose names differ only in their last number are the frames of one video. Others stay
 * single.
 */
function sequencesOf(stills: readonly ListedFile[]): Source[] {
  const numberOf = ({ name }: ListedFile): number => Number(lastNumber.exec(baseOf(name))?.[0]);
  const groups = [
    ...grouped(
      stills,
      ({ name }) => folderOf(name) + baseOf(name).replace(lastNumber, '/'),
    ).values(),
  ];
  const sequences = grouped(
    groups.filter(({ length }) => length > 1),
    ([first]) => folderOf(first!.name),
  );
  return groups.map((group): Source => {
    const parts = group.toSorted((one, other) => numberOf(one) - numberOf(other));
    const first = parts[0]!;
    if (parts.length === 1) return first;
    const folder = folderOf(first.name);
    // A folder that holds one video stands for it, and so is no class.
    const isFolder = folder !== '' && sequences.get(folder)!.length === 1;
    return {
      ...first,
      ...(isFolder && { name: folder.slice(0, -1), path: dirname(first.path) }),
      size: bytesOf(parts),
      parts,
    };
  });
}
