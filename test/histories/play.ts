/**
 * Plays a history with the real planner, workers and files, in this process. A kill puts back the
 * directory and the bucket as they were at that moment. A full disk is one that reports no room.
 */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { LockstepError, silentLogger } from '@lockstep/shared';
import { readStatus } from '../../packages/coordinator/src/commands/status/read-status.ts';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { assertFilesAreListed } from '../support/listed-files.ts';
import { wasm } from '../support/numerics.ts';
import type { ObjectStore } from '../support/object-store.ts';
import type { Command, History } from './draw.ts';
import { filesIn, linkFolder, namesIn, objectsIn, only, readJson, savedSteps } from './stored.ts';
import { writeTinyRun } from './tiny-run.ts';

interface World {
  readonly t: TestContext;
  readonly store: ObjectStore;
  readonly folder: string;
  directory: string;
  /** The commands so far, for the report of a failure. */
  readonly transcript: string[];
}

export async function playHistory(
  t: TestContext,
  store: ObjectStore,
  history: History,
): Promise<void> {
  const folder = await temporaryDirectory(t);
  const world: World = { t, store, folder, directory: join(folder, 'run'), transcript: [] };
  try {
    await playCommands(world, history);
    if (history.isMirrored) await disturbMirror(world, { before: 'older directory' });
    await compareWithRepeat(world, history);
  } catch (error) {
    throw new Error(`After these commands:\n${world.transcript.join('\n')}`, { cause: error });
  }
}

async function playCommands(world: World, history: History): Promise<void> {
  const { folder, store } = world;
  const { isMirrored, isPrivate, commands } = history;
  const privacy = isPrivate ? ['--epsilon=3', `--privacy-secret=${join(folder, 'secret')}`] : [];
  const first = [...(await writeTinyRun(folder, history)), ...history.flags, ...privacy];
  const accepted: string[][] = [];
  let isMirrorWhole = false;
  for (const command of [...commands, {}]) {
    if (isMirrorWhole) await disturbMirror(world, command);
    if (command.before === 'rename') fs.renameSync(world.directory, (world.directory += '+'));
    await disturbLinkedFolders(world);
    const repeated = command.repeats === undefined ? undefined : accepted.at(-command.repeats);
    const flags = accepted.length === 0 ? first : (repeated ?? flagsOf(command, world.directory));
    const [files, objects] = [filesIn(world.directory), objectsIn(store)];
    const restores = isMirrorWhole && command.before === 'restore';
    if (restores) empty(world.directory);
    const mirror = isMirrored && (restores || flags === first) ? [`--mirror-to=${store.url}`] : [];
    const refusal = await type(world, world.directory, ['--resume', ...flags, ...mirror], command);
    if (refusal !== undefined) {
      assert.match(refusal.message, /already past step|cannot change when|would spend epsilon/);
      assert.notDeepEqual(flags, [], 'a plain resume is never refused');
      assert.deepEqual(objectsIn(store), objects, 'a refusal leaves the bucket alone');
      if (!restores) assert.deepEqual(filesIn(world.directory), files, 'a refusal changes no file');
      continue;
    }
    await assertFilesAreListed(world.directory);
    const mayGoBack = repeated === undefined && flags.some((flag) => flag.startsWith('--step='));
    const now = filesIn(world.directory);
    const [had = 0, has = 0] = [files, now].map((each) => savedSteps(each).at(-1));
    if (!mayGoBack) assert.ok(has >= had, `step ${had} is lost: the run is at ${has}`);
    else if (has < had && command.isDiskFull !== true)
      assert.notDeepEqual(
        only(now, new RegExp(`^set-aside/.*/step-0*${had}\\b.*/checkpoint.json`)),
        {},
      );
    if (!mayGoBack)
      assert.deepEqual(
        Object.keys(only(now, /^set-aside\/\d/)).filter(
          (name) => !(name in files || name in objects),
        ),
        [],
      );
    assert.ok((readJson(world.directory, 'summary.json')?.steps ?? 0) <= has);
    if (!history.flags.includes('--keep=2') && savedSteps(objects).length > 0)
      assert.ok(
        savedSteps(objectsIn(store))[0]! <= savedSteps(objects)[0]!,
        'the bucket keeps its oldest',
      );
    if (has > 0)
      await readTrainedRun(
        { runDir: world.directory, step: undefined, recipe: undefined, ignoresData: true },
        silentLogger,
      );
    if (accepted.length === 0) {
      copyFiles(world.directory, join(folder, 'backup'));
      for (const name of history.linked) linkFolder(world.directory, name);
    }
    // A kill before the first step comes before the command has taken effect.
    if (flags === first || command.end?.by !== 'kill' || command.end.afterSteps > 0)
      accepted.push(flags);
    isMirrorWhole = isMirrored && command.end?.by !== 'kill' && has > 0;
    if (isMirrorWhole) assert.equal(savedSteps(objectsIn(store)).at(-1), has);
  }
}

function flagsOf({ back, addedSteps, flags = [] }: Command, directory: string): string[] {
  const saved = savedSteps(filesIn(directory));
  const { steps } = readJson(directory, 'config.json')!;
  return [
    ...flags,
    ...(back === undefined || saved.length === 0 ? [] : [`--step=${saved[back % saved.length]}`]),
    ...(addedSteps === undefined ? [] : [`--steps=${Math.max(1, steps + addedSteps)}`]),
  ];
}

/** Resumes another directory of the same run, which must not change the bucket. */
async function disturbMirror(world: World, { before }: Command): Promise<void> {
  const { directory, folder, store } = world;
  const [other, backup] = [join(folder, 'other'), join(folder, 'backup')];
  const objects = objectsIn(store);
  if (before === 'trial in a copy') {
    copyFiles(directory, other);
    await type(world, other, ['--resume', ...flagsOf({ back: 0 }, other)], {
      end: { by: 'Ctrl-C', afterSteps: 1 },
    });
  } else if (
    before === 'older directory' &&
    (savedSteps(filesIn(backup)).at(-1) ?? 0) !== savedSteps(objects).at(-1)
  ) {
    // As on another machine, the run's own directory is out of sight.
    fs.renameSync(directory, other);
    assert.equal((await type(world, backup, ['--resume']))?.code, 'run-exists');
    fs.renameSync(other, directory);
  }
  fs.rmSync(other, { recursive: true, force: true });
  assert.deepEqual(objectsIn(store), objects, `${before} has changed the bucket`);
}

/** Makes a copy that shares nothing with its original, as `cp -rL` does. */
const copyFiles = (from: string, to: string): void => writeFiles(to, readSteadily(from));

function writeFiles(directory: string, files: readonly [string, Buffer][]): void {
  for (const [name, bytes] of files) {
    fs.mkdirSync(join(directory, name, '..'), { recursive: true });
    fs.writeFileSync(join(directory, name), bytes);
  }
}

/** Tries to go back in a copy that has the run's links, which must change none of the run's files. */
async function disturbLinkedFolders(world: World): Promise<void> {
  const { directory, folder } = world;
  const files = filesIn(directory);
  // Until a command has seen the links, a renamed run cannot be told from its copy.
  const isKnown = 'checkpoints/.owner.json' in files || !directory.endsWith('+');
  if (!isKnown || savedSteps(files).length === 0) return;
  if (!fs.lstatSync(join(directory, 'checkpoints')).isSymbolicLink()) return;
  const other = join(folder, 'other');
  fs.cpSync(directory, other, { recursive: true });
  const refusal = await type(world, other, ['--resume', ...flagsOf({ back: 0 }, other)]);
  assert.match(refusal?.message ?? '', /shares the folder/);
  fs.rmSync(other, { recursive: true });
  assert.deepEqual(filesIn(directory), files, 'a copy has changed a linked folder');
}

/** Runs one command, and resolves with its refusal, if any. */
async function type(
  world: World,
  directory: string,
  args: string[],
  { end, isDiskFull }: Command = {},
): Promise<LockstepError | undefined> {
  const { t, transcript, folder } = world;
  transcript.push(
    `${directory}: ${args.join(' ')} ${JSON.stringify({ end, isDiskFull })}`.replaceAll(folder, ''),
  );
  let putBack: (() => void) | undefined;
  const stopsAfter = (steps: number): boolean => {
    if (steps === end?.afterSteps && end.by === 'kill') putBack = takeSnapshot(world);
    return steps === end?.afterSteps;
  };
  const full =
    isDiskFull === true
      ? t.mock.method(fs.promises, 'statfs', async () => ({ blocks: 1, bavail: 0, bsize: 1 }))
      : undefined;
  syncBuiltinESMExports();
  try {
    await trainHere(t, {
      backendOf: wasm,
      args,
      directory,
      inherits: true,
      skipsFingerprint: true,
      stopsAfter,
    });
    putBack?.();
    return undefined;
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    transcript.push(`  ${error.message}`);
    return error;
  } finally {
    full?.mock.restore();
    syncBuiltinESMExports();
  }
}

/** Returns the function that puts the directory and the bucket back as they are now. */
function takeSnapshot({ directory, store }: World): () => void {
  const objects = new Map(store.objects);
  const files = readSteadily(directory);
  return () => {
    empty(directory);
    writeFiles(directory, files);
    store.objects.clear();
    for (const [name, bytes] of objects) store.objects.set(name, bytes);
  };
}

/** Deletes all that a directory holds, also behind its links, which stay. */
function empty(directory: string): void {
  for (const entry of fs.readdirSync(directory, { withFileTypes: true }))
    if (entry.isSymbolicLink()) empty(join(directory, entry.name));
    else fs.rmSync(join(directory, entry.name), { recursive: true });
}

/** Reads all files again if a rename that was under way has moved one. No new one can begin meanwhile. */
function readSteadily(directory: string): [string, Buffer][] {
  const list = (): string[] => namesIn(directory);
  for (;;) {
    try {
      const names = list();
      const files = names
        .filter((name) => name !== 'lease.json')
        .map((name): [string, Buffer] => [name, fs.readFileSync(join(directory, name))]);
      if (list().join() === names.join()) return files;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

async function compareWithRepeat(world: World, { isMirrored }: History): Promise<void> {
  const { directory, folder, store } = world;
  const repeat = join(folder, 'repeat');
  const config = [
    '--config',
    join(directory, 'config.json'),
    '--workers=1',
    '--checkpoint-every=0',
  ];
  assert.equal(await type(world, repeat, config), undefined);
  const [own, wanted] = [filesIn(directory), filesIn(repeat)];
  const [summary, expected] = [directory, repeat].map((path) => readJson(path, 'summary.json')!);
  const numbers = /^(losses|evaluations)/;
  assert.deepEqual(
    [summary!.steps, summary!.weightsSha256, summary!.privacy, only(own, numbers)],
    [expected!.steps, expected!.weightsSha256, expected!.privacy, only(wanted, numbers)],
  );
  // A run that goes back may have pruned the best of the steps that remain.
  const { rollbacks = [] } = readJson(directory, 'config.json')!.about;
  const bestStep = expected!.best?.step ?? Infinity;
  const isBestLost =
    rollbacks.some(({ to }) => Number(/\d+/.exec(to)![0]) >= bestStep) &&
    Object.keys(only(own, new RegExp(`^checkpoints/step-0*${bestStep}/`))).length === 0;
  if (!isBestLost)
    assert.deepEqual(
      [summary!.best, only(own, /^(best-)?model\//)],
      [expected!.best, only(wanted, /^(best-)?model\//)],
    );
  // The preview of a former end has no counterpart.
  for (const [name, hash] of Object.entries(only(own, /^grids/)))
    assert.ok(
      name in wanted ? wanted[name] === hash : Number(/\d+/.exec(name)![0]) < summary!.steps,
      name,
    );
  const { state, step } = await readStatus(directory, undefined);
  assert.deepEqual([state, step], ['completed', summary!.steps]);
  const results = /^(config|summary|losses|evaluations|grids|model|best-model)/;
  if (isMirrored) assert.deepEqual(only(objectsIn(store), results), only(own, results));
}
