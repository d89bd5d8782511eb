/** The files of a run that Slurm starts: its keys, its directory and its job's log. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  launch,
  type Line,
  type Program,
  start,
  type Summary,
  temporaryDirectory,
  within,
} from '../support/harness.ts';

export interface RunFiles {
  readonly directory: string;
  summary(): Promise<Summary>;
  named(event: string): Promise<Line[]>;
}

export async function runFiles(t: TestContext): Promise<RunFiles> {
  const directory = join(await temporaryDirectory(t), 'run');
  return {
    directory,
    summary: async () =>
      JSON.parse(await readFile(join(directory, 'summary.json'), 'utf8')) as Summary,
    async named(event) {
      const text = await readFile(join(directory, 'events.jsonl'), 'utf8').catch(() => '');
      const lines = text.split('\n').slice(0, -1);
      return lines
        .map((line) => JSON.parse(line) as Line)
        .filter((line) => line['event'] === event);
    },
  };
}

/** Makes a directory of new keys. */
export async function keys(t: TestContext): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'keys');
  const made = start(t, 'coordinator', ['keys', '--keys', directory]);
  assert.deepEqual(
    await within(made, 'the keys', made.exited),
    { code: 0, signal: null },
    made.output(),
  );
  return directory;
}

/** Follows a job's log, which is shown where a test fails. */
export function followed(t: TestContext, path: string): Program {
  return launch(t, ['tail', '--retry', '--quiet', '--follow=name', path]);
}
