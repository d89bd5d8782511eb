/** The kinds of data with a file for each sample, for tests that run for each of them. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset } from '../common/dataset.ts';
import type { StoredData } from './stored-data.ts';
import { melodyFile } from '../media/music/testing.ts';
import { tone } from '../media/sound/testing.ts';
import { png } from '../media/video/testing.ts';
import { writeGif } from '../media/video/write-gif.ts';
import { encodeWav } from '../media/wav.ts';
import { planData } from '../plan-data.ts';
import { storedOf, writeFiles } from '../testing.ts';

export interface TestedKind {
  readonly name: 'images' | 'sound' | 'music' | 'video';
  readonly ending: string;
  /** The usual name of a folder that holds such files. */
  readonly container: string;
  /** The request that a recipe of this kind makes. */
  readonly request: Partial<DataRequest>;
  /** A small file that gives one sample. Different seeds give different samples. */
  file(seed: number): Uint8Array;
}

const frame = (level: number) => ({
  shape: [4, 4, 1] as const,
  levels: Uint8Array.from({ length: 16 }, (_, at) => level + 9 * at),
});

export const testedKinds: readonly TestedKind[] = [
  {
    name: 'images',
    ending: 'png',
    container: 'images',
    request: {},
    file: (seed) => png(2, 2, (x) => [seed, x, 0]),
  },
  {
    name: 'sound',
    ending: 'wav',
    container: 'audio',
    request: { medium: { kind: 'sound' } },
    file: (seed) => encodeWav(tone(200 + 30 * seed, 0.06, 8000), 8000),
  },
  {
    name: 'music',
    ending: 'mid',
    container: 'midi',
    request: { medium: { kind: 'music' } },
    file: (seed) => melodyFile(seed, 12),
  },
  {
    name: 'video',
    ending: 'gif',
    container: 'clips',
    request: { medium: { kind: 'video' } },
    file: (seed) => writeGif([frame(seed), frame(seed + 50)], 100),
  },
];

export type Files = Readonly<Record<string, Uint8Array | string>>;

/** Sample files of a kind. `stems`: their names without an ending. */
export const filesFor = (kind: TestedKind, stems: readonly string[]): Record<string, Uint8Array> =>
  Object.fromEntries(stems.map((stem, seed) => [`${stem}.${kind.ending}`, kind.file(seed)]));

/** Returns a function that writes files to a new folder. Folders and cache go with the tests. */
export async function createFolders(): Promise<(files: Files) => Promise<string>> {
  const root = await mkdtemp(join(tmpdir(), 'lockstep-samples-'));
  process.env['XDG_CACHE_HOME'] = join(root, 'cache');
  after(() => rm(root, { recursive: true, force: true }));
  return async (files) => {
    const path = await mkdtemp(join(root, 'data-'));
    await writeFiles(path, files);
    return path;
  };
}

/** What a new run of this request stores, as a resume gets it from config.json. */
export async function storedBy(request: DataRequest): Promise<StoredData> {
  return storedOf(await planData(request));
}

/** The names of the files that give a data set's samples. */
export const namesIn = ({ count, nameOf }: Dataset): string[] => [
  ...new Set(Array.from({ length: count }, (_, id) => nameOf!(id))),
];

export const numbered = (count: number, nameOf: (index: number) => string | string[]): string[] =>
  Array.from({ length: count }, (_, index) => nameOf(index)).flat();
