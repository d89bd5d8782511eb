/** A run keeps the code of its recipe, and that of somebody else's run is not executed unasked. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { appendFile, cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const sources = {
  'mine.ts': `import { units } from './parts/size.js';
export default {
  name: 'mine', batchSize: 4, epochs: 1, inputs: { x: { shape: [2], distribution: 'normal' } },
  networks: { net: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'out', units, inputShape: [2] })] }) },
  phases: [{ name: 'fit', updates: 'net', inputs: ['x'], loss: ({ tf, networks, x }) => ({ loss: tf.mean(tf.square(networks.net(x))) }) }],
  optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
};`,
  'parts/size.ts': "import { two } from 'numbers';\nexport const units: number = two;",
  'node_modules/numbers/package.json': '{ "exports": "./index.mjs" }',
  'node_modules/numbers/index.mjs': "import { one } from './one.mjs';\nexport const two = 2 * one;",
  'node_modules/numbers/one.mjs': 'export const one = 1;',
};

/** Trains a recipe of several files for two steps, as a user who has run nothing else. */
async function trainOwn(t: TestContext) {
  const project = await temporaryDirectory(t);
  cacheIn(t, await temporaryDirectory(t));
  for (const [name, text] of Object.entries(sources)) {
    await mkdir(dirname(join(project, name)), { recursive: true });
    await writeFile(join(project, name), text);
  }
  const args = ['--recipe', join(project, 'mine.ts'), '--shards', '1', '--steps', '2'];
  const { directory } = await trainHere(t, { args });
  return { project, directory, copy: join(directory, 'recipe-copy', 'mine.ts') };
}

/** Opens a run as `sample`, `predict`, `evaluate` and `export` do. Resolves with its recipe's file. */
async function open(runDir: string, recipe?: string): Promise<string | undefined> {
  const run = await readTrainedRun(
    { runDir, step: undefined, recipe },
    plainLogger(() => {}),
  );
  return run.prepared.plan.recipeFile;
}

async function editConfig(directory: string, changes: object): Promise<void> {
  const path = join(directory, 'config.json');
  await writeFile(
    path,
    JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), ...changes }),
  );
}

describe('stored recipe code', () => {
  test("the run's copy replaces an edited, broken or deleted recipe", async (t) => {
    const { project, directory, copy } = await trainOwn(t);
    assert.equal(await open(directory), join(project, 'mine.ts'));
    for (const [name, text] of [
      ['node_modules/numbers/one.mjs', '\n// A new version.'],
      ['parts/size.ts', '\n// A comment.'],
      ['mine.ts', '\nnot code'],
    ] as const) {
      await appendFile(join(project, name), text);
      assert.equal(await open(directory), copy, name);
    }
    await rm(project, { recursive: true });
    const moved = join(await temporaryDirectory(t), 'moved');
    await cp(directory, moved, { recursive: true });
    assert.equal(await open(moved), join(moved, 'recipe-copy', 'mine.ts'));
    const resumed = await trainHere(t, { directory: moved, args: ['--resume', '--steps', '3'] });
    assert.match(resumed.output(), /mine\.ts is gone, so the run's copy of it is used/);
  });

  test('--resume names the changed file, and both suggested fixes work', async (t) => {
    const { project, directory, copy } = await trainOwn(t);
    const resume = (...more: string[]) =>
      trainHere(t, { directory, args: ['--resume', '--steps', '4', ...more] });
    const refused = async () =>
      (
        await resume().then(
          () => assert.fail(),
          (error: Error) => error,
        )
      ).message;
    await appendFile(join(project, 'node_modules/numbers/one.mjs'), '\n');
    assert.match(await refused(), /since a package that \S+mine\.ts imports has changed/);
    await appendFile(join(project, 'parts/size.ts'), '\n// A comment.');
    const message = await refused();
    assert.match(message, /since \S+size\.ts has changed/);
    assert.ok(message.includes(`--recipe ${copy} `), message);
    const [, config, from] = /--config (\S+) .*--init-from ([^\s']+)/.exec(message)!;
    const next = await trainHere(t, {
      args: ['--config', config!, '--init-from', from!],
      inherits: true,
    });
    assert.match(
      await readFile(join(next.directory, 'recipe-copy/parts/size.ts'), 'utf8'),
      /A comment/,
    );
    assert.equal((await (await resume('--recipe', copy)).summary()).steps, 4);
  });

  test("another user's recipe copy runs only if passed with --recipe", async (t) => {
    const { project, directory, copy } = await trainOwn(t);
    await rm(project, { recursive: true });
    cacheIn(t, await temporaryDirectory(t));
    const refusal = {
      code: 'recipe-invalid',
      message: /not run before.* add --recipe \S+mine\.ts once/,
    };
    await assert.rejects(open(directory), refusal);
    await assert.rejects(trainHere(t, { directory, args: ['--resume'] }), refusal);
    for (const args of [
      ['--config', join(directory, 'config.json')],
      ['--init-from', directory],
    ])
      await assert.rejects(trainHere(t, { args, inherits: true }), refusal);
    await open(directory, copy);
    assert.equal(await open(directory), copy);
  });

  test('config.json cannot point to code that came with the run', async (t) => {
    const { directory } = await trainOwn(t);
    // As after unpacking: the files are new, and the events old.
    await appendFile(
      join(directory, 'events.jsonl'),
      '{"time":"2020-01-01T00:00:00Z","event":"x"}\n',
    );
    await rm(join(directory, 'recipe-copy'), { recursive: true });
    const [inside, beside] = [join(directory, 'planted.mjs'), join(directory, '..', 'planted.mjs')];
    for (const path of [inside, beside]) await writeFile(path, "throw new Error('It ran.');");
    const throughProc = existsSync('/proc/self/root') ? [`/proc/self/root${beside}`] : [];
    for (const path of [inside, relative('', beside), ...throughProc]) {
      await editConfig(directory, { recipe: path, data: undefined });
      await assert.rejects(
        open(directory),
        { code: 'recipe-invalid', message: /not run before/ },
        path,
      );
      await editConfig(directory, { recipe: 'gan', data: path });
      await assert.rejects(
        open(directory),
        { code: 'data-invalid', message: /not run before/ },
        path,
      );
    }
  });

  test("the user's own runs from earlier releases open without confirmation", async (t) => {
    const { project, directory, copy } = await trainOwn(t);
    cacheIn(t, await temporaryDirectory(t));
    // A recipe within the directory of a run that was written here.
    await editConfig(directory, { recipe: copy });
    assert.equal(await open(directory), copy);
    // A recipe of the user's, and a run that was copied.
    await editConfig(directory, { recipe: join(project, 'mine.ts') });
    await rm(dirname(copy), { recursive: true });
    await appendFile(
      join(directory, 'events.jsonl'),
      '{"time":"2020-01-01T00:00:00Z","event":"x"}\n',
    );
    await trainHere(t, { directory, args: ['--resume', '--steps', '3'] });
    assert.ok(existsSync(copy));
  });
});
