/**
 * What the stored runs give. test/fixtures/stored-runs/results.json has it from the last release at
 * the time when each run was added, and never from the code under test.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { cp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { launch, root, type RunFiles, startRun, within } from '../support/harness.ts';
import { replacePaths } from './replace-paths.ts';
import {
  type Copy,
  copyOf,
  filesIn,
  inputsOf,
  prepareResume,
  stored,
  storedRuns,
} from './stored-runs.ts';

type Cell = number | string;

interface Results {
  /** Its samples, predictions or exported weights. */
  readonly output?: readonly Cell[];
  /** The losses of the two steps after its checkpoint. */
  readonly losses?: readonly unknown[];
}

const file = join(stored, 'results.json');
export const results = JSON.parse(readFileSync(file, 'utf8')) as Record<string, Results>;

const floatsOf = (bytes: Buffer): number[] =>
  Array.from({ length: bytes.length / 4 }, (_, at) => bytes.readFloatLE(4 * at));

function cellsOf(path: string, bytes: Buffer): Cell[] {
  if (path.endsWith('weights.bin')) return floatsOf(bytes);
  // The last rows of pixels stand for a large image.
  if (path.endsWith('.npy'))
    return floatsOf(bytes.subarray(10 + bytes.readUInt16LE(8))).slice(-128);
  if (path.endsWith('.txt')) return [bytes.toString()];
  if (!path.endsWith('.csv')) return [];
  // A table with semicolons has decimal commas.
  const text = bytes.toString().trim();
  const rows = text.split(/\r?\n/).slice(0, 9);
  return rows
    .flatMap((row) => row.split(rows[0]!.includes(';') ? ';' : ','))
    .map((cell) => cell.replaceAll('"', ''))
    .map((cell) => (/^-?\d+([.,]\d+)?$/.test(cell) ? Number(cell.replace(',', '.')) : cell));
}

/** Runs a command of the coordinator `bin`, which must succeed. */
export async function runCommand(
  t: TestContext,
  bin: string,
  argv: readonly string[],
): Promise<void> {
  const program = launch(t, [process.execPath, bin, ...argv]);
  assert.equal((await within(program, 'its end', program.exited)).code, 0, program.output());
}

/** Has `execute` run the command that shows a stored run's model, and reads what it has written. */
export async function outputOf(
  name: string,
  { scratch, directory, recipe, data }: Copy,
  execute: (command: 'sample' | 'predict' | 'export', argv: string[]) => Promise<unknown>,
): Promise<Cell[]> {
  const { command, base } = storedRuns[name]!;
  const to = join(scratch, 'output');
  const count = data[1]?.endsWith('.csv') === true ? '8' : '2';
  // The encoding of a run's data does not apply to the files of `predict`.
  const encoding = name === 'windows-1252' ? ['--encoding', name] : [];
  const flags = {
    sample: [
      '--to',
      to,
      ...(base === undefined ? ['--count', count] : ['--prompt=Q1', '--length=12']),
    ],
    predict: ['--to', join(to, 'predictions.csv'), ...data, ...encoding],
    export: ['--to', to],
  }[command!];
  const backend = command === 'export' ? [] : ['--backend', 'wasm'];
  await execute(command!, [
    '--run-dir',
    directory,
    '--log-level=error',
    ...recipe,
    ...backend,
    ...flags,
  ]);
  const files = await filesIn(to);
  return [...files.keys()].toSorted().flatMap((path) => cellsOf(path, files.get(path)!));
}

/** The losses of the two steps after `step`, by phase. */
export async function lossesAfter(run: RunFiles, step: number): Promise<unknown[]> {
  const lines = (await run.losses()).filter((line) => Number(line['step']) > step);
  return lines.slice(0, 2).map((line) => line['loss']);
}

/** Has the coordinator `bin` train the small run that stands for its release. */
async function storeRun(t: TestContext, name: string, bin: string): Promise<void> {
  const { scratch, recipe, data } = await inputsOf(t, name);
  const flags = '--spawn --workers 1 --backend wasm --steps 3 --checkpoint-every 2 --grid-every 0';
  const run = await startRun(t, { bin, args: [...recipe, ...data, ...flags.split(' ')] });
  await run.completed();
  await rm(join(run.directory, 'coordinator.log'));
  await cp(run.directory, join(stored, name), { recursive: true });
  await replacePaths(join(stored, name), {
    [run.directory]: '/lockstep/run',
    [scratch]: '/lockstep/data',
    [root]: '/lockstep',
  });
}

/** Adds to results.json what the coordinator `bin` makes of a stored run. */
export async function record(t: TestContext, name: string, bin: string): Promise<void> {
  const { step, command, differs } = storedRuns[name]!;
  if (!existsSync(join(stored, name))) await storeRun(t, name, bin);
  const execute = (...argv: [string, string[]]) => runCommand(t, bin, argv.flat());
  const resume = async (): Promise<unknown[]> => {
    const { directory, args } = await prepareResume(t, name);
    const run = await startRun(t, { bin, directory, args: [...args, '--spawn', '--workers=1'] });
    await run.completed();
    return lossesAfter(run, step);
  };
  results[name] = {
    ...(command !== undefined && { output: await outputOf(name, await copyOf(t, name), execute) }),
    ...(differs === undefined && { losses: await resume() }),
  };
  const shorten = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(7)) : value;
  const lines = Object.entries(results).map(
    ([key, each]) => `  ${JSON.stringify(key)}: ${JSON.stringify(each, shorten)}`,
  );
  await writeFile(file, `{\n${lines.join(',\n')}\n}\n`);
}
