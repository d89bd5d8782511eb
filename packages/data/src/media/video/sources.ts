/** Finds the videos among the files of a folder. */
import { dirname } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { isAnyImage } from '../../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  filesOf,
  folderOf,
  grouped,
  type ListedFile,
  withoutEnding,
} from '../../common/file-list.ts';
import { readStart } from '../../images/headers.ts';
import { isAnimated } from '../../images/images.ts';
import { areThumbnails, belongingTo } from '../../layouts/belongings.ts';
import { type Source, UnusableSource } from '../medium.ts';
import { evenlySpaced } from './evenly-spaced.ts';
import { isFilm, mayBeAnimated } from './names.ts';
import { readStill } from './open-footage.ts';
import { cellOf } from './sheet.ts';

/**
 * The most files whose start is read to tell animations from stills, and the most images that are
 * decoded to tell sheets from frames.
 */
const mostStarts = 32;
const mostDecoded = 4;

/** Films and animations; if the recipe asks for video, also sprite sheets and frames. */
export async function sourcesAmong(
  files: readonly ListedFile[],
  isAsked: boolean,
): Promise<readonly Source[]> {
  const images = files.filter(({ name }) => isAnyImage(name) || mayBeAnimated(name));
  const candidates = files.filter(({ name }) => mayBeAnimated(name));
  // Each ending is judged by itself, so that the thumbnails of animations are not taken with them.
  const byEnding = [
    ...grouped(candidates, ({ name }) => name.slice(name.lastIndexOf('.')).toLowerCase()).values(),
  ];
  const mostlyAnimated = new Set(byEnding.filter(areMostlyAnimated).flat());
  const animated = isAsked
    ? new Set(candidates.filter((file) => mostlyAnimated.has(file) || hasFrames(file)))
    : mostlyAnimated;
  const moving = files.filter((file) => isFilm(file.name) || animated.has(file));
  const stills = images.filter((file) => !animated.has(file));
  if (!isAsked) return withoutLivePhotos(moving, stills);
  // Thumbnails have the names of their videos. Numbered ones would pass for frames.
  const thumbnails = belongingTo(moving, stills);
  const others = sequencesOf(stills).filter(
    (sequence) => !filesOf([sequence]).every((file) => thumbnails.has(file)),
  );
  const kept = new Set(filesOf(others));
  // Beside as many videos, stills of any name illustrate them.
  if (moving.length >= kept.size) return moving;
  const sheets = stills.filter((file) => kept.has(file));
  return [...moving, ...((await areSheets(sheets)) ? sheets : others)];
}

/** Phones keep a short QuickTime film beside a photo, as a part of that photo. */
function withoutLivePhotos(
  videos: readonly ListedFile[],
  stills: readonly ListedFile[],
): ListedFile[] {
  const photos = grouped(
    stills.filter(({ name }) => /\.(hei[cf]|jpe?g)$/i.test(name)),
    ({ name }) => withoutEnding(name),
  );
  return videos.filter((video) => {
    const photo = /\.mov$/i.test(video.name) ? photos.get(withoutEnding(video.name)) : undefined;
    return photo === undefined || areThumbnails(photo, [video]);
  });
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
    const image = await readStill(path).catch((error: unknown) => {
      if (!(error instanceof UnusableSource)) throw error;
    });
    if (image === undefined || cellOf(image) === undefined) return false;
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
