/**
 * Checks of a simulated run's directory. Its files are those of an undisturbed run (I6), and
 * whatever counts, such as a checkpoint or the summary, comes after all that it needs has been
 * flushed (I5).
 */
import assert from 'node:assert/strict';
import { basename, join } from 'node:path';
import { littleEndianBytes, sha256 } from '@lockstep/shared';
import type { RunEvent } from '../../packages/coordinator/src/reporting/run-events.ts';
import { decodeCheckpoint } from '../../packages/coordinator/src/storage/checkpoint/format.ts';
import { decodeHeader } from '../../packages/coordinator/src/storage/checkpoint/header.ts';
import { keepFileName, stepName } from '../../packages/coordinator/src/storage/checkpoint/name.ts';
import { checkpointRequestName } from '../../packages/coordinator/src/storage/run/checkpoint-request.ts';
import { roleOf } from '../../packages/coordinator/src/storage/run/file-table.ts';
import { decodeHistory } from '../../packages/coordinator/src/storage/run/history-file.ts';
import type { EventLine } from '../../packages/coordinator/src/storage/run/line-files.ts';
import type { Summary } from '../../packages/coordinator/src/storage/run/summary.ts';
import { contentOf, entriesOf, type Entry, filesBelow, type View } from './system/disk.ts';
import {
  ailmentOf,
  fingerprintOf,
  networks,
  recipeText,
  runPath,
  usualBackend,
} from './training.ts';
import { keptCheckpoints, type Settings, type World } from './world.ts';

const find = ({ system }: World, path: string, view?: View): Entry | undefined =>
  system.disk.find(join(runPath, path), view);

const read = (world: World, path: string, view: View): Buffer | undefined =>
  contentOf(find(world, path, view), view);

function readJson(world: World, path: string): unknown {
  const bytes = read(world, path, 'flushed');
  assert.ok(bytes !== undefined && bytes.length > 0, `${path} would not survive a power loss`);
  return JSON.parse(bytes.toString());
}

/** The whole lines of a file. */
const readLines = (world: World, path: string, view: View): string[] =>
  (read(world, path, view) ?? '').toString().split('\n').slice(0, -1);

export const readEvents = (world: World, view: View = 'cached'): EventLine[] =>
  readLines(world, 'events.jsonl', view).map((line) => JSON.parse(line) as EventLine);

const stepsUpTo = (last: number): number[] => Array.from({ length: last }, (_, index) => index + 1);

const stepsDue = ({ totalSteps }: Settings, every: number | undefined): number[] =>
  stepsUpTo(totalSteps).filter(
    (step) => every !== undefined && (step === totalSteps || (every > 0 && step % every === 0)),
  );

/** The lines that losses.jsonl and evaluations.jsonl have in the end, up to some steps. */
function expectedLines({ settings, reference }: World, trained: number, evaluated = trained) {
  return {
    'losses.jsonl': stepsUpTo(trained).map((step) => reference.step(step).lossLine),
    'evaluations.jsonl': stepsDue(settings, settings.evaluateEverySteps)
      .filter((step) => step <= evaluated)
      .flatMap((step) => reference.step(step).evaluationLines),
  };
}

/** Returns the function, to be called after each event, that checks the files that have changed. */
export function watchFiles(world: World): () => void {
  const { disk } = world.system;
  const expected = Object.entries(expectedLines(world, world.settings.totalSteps));
  const checked = new WeakSet<object>();
  const isNew = (part: object | undefined): boolean =>
    part !== undefined && !checked.has(part) && checked.add(part).has(part);
  let changes = 0;
  let isRequested = false;
  return () => {
    if (disk.changes === changes) return;
    ({ changes } = disk);
    for (const [name, lines] of expected) {
      // The losses of a wrong replica may be there for a while, but not below a checkpoint.
      const mayBeWrong = world.plight === 'bad memory' && name === 'losses.jsonl';
      if (mayBeWrong || !isNew(read(world, name, 'cached'))) continue;
      const found = readLines(world, name, 'cached');
      assert.deepEqual(found, lines.slice(0, found.length), `the lines of ${name}`);
    }
    const wasRequested = isRequested;
    isRequested = find(world, checkpointRequestName) !== undefined;
    if (wasRequested && !isRequested && world.coordinator.state?.stage === 'training')
      world.coordinator.requestedOf = world.coordinator.process;
    const checkpoints = entriesOf(find(world, 'checkpoints'));
    for (const [name, folder] of checkpoints) {
      if (!name.startsWith('step-') || !isNew(folder)) continue;
      checkCheckpoint(world, name, folder);
    }
    if (isNew(find(world, 'summary.json'))) checkExports(world);
  };
}

function readCheckpoint(name: string, folder: Entry | undefined) {
  // Copies, since a reader may change the bytes that it gets.
  const files = new Map(
    [...filesBelow(folder, 'flushed')].map(([file, bytes]) => [file, new Uint8Array(bytes)]),
  );
  assert.ok(files.get('checkpoint.json')?.length, `${name} would not survive a power loss`);
  return decodeCheckpoint(decodeHeader(files.get('checkpoint.json')!, name), files, name);
}

/** Checks a checkpoint that has just got its name. A resume would go on from it, also after a power loss. */
function checkCheckpoint(world: World, name: string, folder: Entry): void {
  const { reference, settings } = world;
  const {
    cursor,
    networks: saved,
    partial,
    roundsIntoStep,
    runId,
    ...header
  } = readCheckpoint(name, folder);
  const { step, round } = cursor;
  assert.deepEqual(filesBelow(folder, 'flushed'), filesBelow(folder, 'cached'), `all of ${name}`);
  assert.equal(round, reference.step(step).rounds + roundsIntoStep, `the cursor of ${name}`);
  for (const { name: network, weights, optimizer, version } of saved)
    assert.deepEqual(
      { weights, slots: optimizer.slots, version },
      reference.modelAfter(round).get(network),
      `${network} in ${name} is not that of the undisturbed run`,
    );
  assert.ok(typeof partial === 'object' && partial !== null, `the step's stats in ${name}`);
  assert.deepEqual(
    [header.backend, header.fingerprint, header.skippedRounds ?? 0],
    [
      usualBackend,
      fingerprintOf(usualBackend),
      stepsUpTo(round).filter((each) => ailmentOf(settings.run, each - 1) !== undefined).length,
    ],
    `the backend, the fingerprint and the skipped rounds in ${name}`,
  );
  const history = filesBelow(folder, 'flushed').get('history.json')?.toString();
  // A checkpoint goes without it if the disk fails.
  if (history !== undefined || world.faults === 0)
    assert.equal(decodeHistory(history ?? '')?.step, step, `the step of history.json in ${name}`);
  // The evaluations of its own step may follow it.
  const evaluated = roundsIntoStep > 0 ? step : step - 1;
  for (const [file, lines] of Object.entries(expectedLines(world, step, evaluated)))
    assert.deepEqual(
      readLines(world, file, 'flushed').slice(0, lines.length),
      lines,
      `${name} is on disk before its lines of ${file}`,
    );
  const { about } = readJson(world, 'config.json') as { about: { runId: string } };
  assert.equal(about.runId, runId, `the run of ${name}, by config.json`);
  assert.deepEqual(read(world, 'recipe-copy/recipe.mjs', 'flushed'), recipeText, 'the recipe');
  assert.ok(
    readEvents(world, 'flushed').some(({ term }) => term === world.coordinator.term),
    `${name} is on disk before the start of its coordinator`,
  );
}

/** Checks that a checkpoint that is reported as written survives a power loss. Returns its round. */
export function checkSaved(world: World, path: string): number {
  return readCheckpoint(basename(path), world.system.disk.find(path, 'flushed')).cursor.round;
}

/** Checks the images for a preview. */
export function checkGenerated(
  { reference }: World,
  { step, generated }: Extract<RunEvent, { do: 'save-grid' }>,
): void {
  assert.deepEqual(generated, reference.step(step).generated, `the preview of step ${step}`);
}

/** Checks a summary that has just got its name, and the models that it stands for. */
function checkExports(world: World): void {
  const { reference, settings } = world;
  const { totalSteps, earlyStopping } = settings;
  const text = contentOf(find(world, 'summary.json'), 'flushed')!.toString();
  assert.notEqual(text, '', 'summary.json would not survive a power loss');
  const summary = JSON.parse(text) as Summary;
  assert.deepEqual(
    [summary.steps, summary.images, summary.seed],
    [totalSteps, reference.step(totalSteps).images, settings.run.seed],
    'the steps, images and seed in summary.json',
  );
  const check = (folder: string, step: number, hashes: Summary['weightsSha256'] = {}): void => {
    for (const network of networks) {
      const { weights } = reference.modelAfter(reference.step(step).rounds).get(network)!;
      const expected = Buffer.from(littleEndianBytes(weights));
      const path = `${folder}/${network}`;
      assert.deepEqual(read(world, `${path}/weights.bin`, 'flushed'), expected, path);
      readJson(world, `${path}/model.json`);
      assert.equal(hashes[network], sha256(expected), `the hash of ${path} in summary.json`);
    }
  };
  check('model', summary.model?.step ?? totalSteps, (summary.model ?? summary).weightsSha256);
  if (earlyStopping === undefined) return;
  // If the best checkpoint could not be written, the next best is exported.
  const bestStep = world.hasFailedCheckpoint
    ? summary.best?.step
    : totalSteps - earlyStopping.patience;
  if (bestStep !== undefined) check('best-model', bestStep, summary.best?.weightsSha256);
}

/** Checks that a coordinator which has completed the run has kept a checkpoint, if it was asked for one. */
export function checkRequest(world: World): void {
  const { requestedOf, process } = world.coordinator;
  if (requestedOf !== process) return;
  const paths = [...filesBelow(find(world, 'checkpoints'), 'flushed').keys()];
  assert.ok(
    paths.some((path) => basename(path) === keepFileName),
    'no checkpoint is kept for the request',
  );
}

/** Checks what a power loss would leave of a run that is over. */
export function checkFinishedRun(world: World): void {
  const { settings } = world;
  const { totalSteps, isPool } = settings;
  for (const [file, lines] of Object.entries(expectedLines(world, totalSteps)))
    assert.deepEqual(readLines(world, file, 'flushed'), lines, `the lines of ${file} in the end`);
  if (isPool) return;
  readJson(world, 'summary.json');
  checkExports(world);
  checkSaved(world, join(runPath, 'checkpoints', stepName(totalSteps)));
  const last = readEvents(world, 'flushed').findLast(({ event }) =>
    event.startsWith('coordinator-'),
  );
  assert.equal(last?.['outcome'], 'completed', 'the last start or end in events.jsonl');
  // The draft of a lease stays if its coordinator was killed before the run had a config.json.
  const paths = [...filesBelow(find(world, ''), 'cached').keys()].filter(
    (path) => !path.startsWith('.tmp-lease-') || world.faults === 0,
  );
  assert.deepEqual(
    paths.filter((path) => roleOf(path) === undefined || path === 'lease.json'),
    [],
    'files that are left behind (I8)',
  );
  if (world.faults === 0) checkSchedule(world);
}

/** Checks that an undisturbed run has the previews and the checkpoints that its options ask for. */
function checkSchedule(world: World): void {
  const { settings } = world;
  const namesIn = (folder: string): string[] =>
    [...entriesOf(find(world, folder, 'flushed'), 'flushed').keys()]
      .filter((name) => name.startsWith('step-'))
      .toSorted();
  const previews = stepsDue(settings, settings.gridEverySteps).map(stepName);
  assert.deepEqual(
    namesIn('grids'),
    previews.map((name) => `${name}.png`),
    'the previews',
  );
  if (settings.checkpointEveryMs !== undefined || settings.earlyStopping !== undefined) return;
  const checkpoints = stepsDue(settings, settings.checkpointEverySteps).map(stepName);
  assert.deepEqual(namesIn('checkpoints'), checkpoints.slice(-keptCheckpoints), 'the checkpoints');
}
