/** Reads what runs and their mirrors hold, without the code under test. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { portablePath, sha256 } from '@lockstep/shared';
import type { PlanValues } from '../../packages/coordinator/src/planning/plan-values.ts';
import type { Summary } from '../../packages/coordinator/src/storage/run/summary.ts';
import type { ObjectStore } from '../support/object-store.ts';

/** The hash of each file, by its path. */
export type Files = Record<string, string>;

export function filesIn(directory: string): Files {
  const names = existsSync(directory)
    ? readdirSync(directory, { recursive: true, encoding: 'utf8' })
    : [];
  return Object.fromEntries(
    names
      .filter((name) => !/\.log$|\.tmp-/.test(name) && statSync(join(directory, name)).isFile())
      .map((name) => [portablePath(name), sha256(readFileSync(join(directory, name)))]),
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
