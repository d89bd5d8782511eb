/** Reads what runs and their mirrors hold, without the code under test. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { sha256 } from '@lockstep/shared';
import type { PlanValues } from '../../packages/coordinator/src/planning/plan-values.ts';
import type { Summary } from '../../packages/coordinator/src/storage/run/summary.ts';
import type { ObjectStore } from '../support/object-store.ts';

/** The hash of each file, by its path. */
export type Files = Record<string, string>;

/** The paths of all files below a directory, also behind links. */
export const namesIn = (directory: string): string[] =>
  readdirSync(directory).flatMap((name) =>
    statSync(join(directory, name)).isDirectory()
      ? namesIn(join(directory, name)).map((each) => `${name}/${each}`)
      : [name],
  );

export function filesIn(directory: string): Files {
  return Object.fromEntries(
    (existsSync(directory) ? namesIn(directory) : [])
      .filter((name) => !/\.log$|\.tmp-/.test(name))
      .map((name) => [name, sha256(readFileSync(join(directory, name)))]),
  );
}

/** The objects below the prefix `run`. */
export const objectsIn = ({ objects }: ObjectStore): Files =>
  Object.fromEntries(
    [...objects].map(([name, bytes]) => [name.replace('run/', ''), sha256(bytes)]),
  );

export const only = (files: Files, pattern: RegExp): Files =>
  Object.fromEntries(Object.entries(files).filter(([name]) => pattern.test(name)));

/** The steps of the checkpoints, ascending. */
export const savedSteps = (files: Files): number[] =>
  Object.keys(only(files, /^checkpoints\/.*\/checkpoint\.json$/))
    .map((name) => Number(/\d+/.exec(name)![0]))
    .toSorted((a, b) => a - b);

interface StoredJson {
  'summary.json': Summary;
  'config.json': { steps: number; about: { plan: PlanValues; rollbacks?: { to: string }[] } };
}

export function readJson<Name extends keyof StoredJson>(
  directory: string,
  name: Name,
): StoredJson[Name] | undefined {
  const path = join(directory, name);
  return existsSync(path)
    ? (JSON.parse(readFileSync(path, 'utf8')) as StoredJson[Name])
    : undefined;
}

/** Moves a folder of a run to a new place beside the run, and leaves a link. Returns that place. */
export function linkFolder(directory: string, name: string): string {
  const [link, target] = [join(directory, name), join(mkdtempSync(`${directory}-disk-`), name)];
  mkdirSync(link, { recursive: true });
  renameSync(link, target);
  symlinkSync(target, link, 'junction');
  return target;
}
