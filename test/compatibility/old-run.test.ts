/**
 * Runs that older versions of Lockstep began are opened by this one: continued bit for bit, watched
 * and exported. `test/fixtures/stored-runs/` was written by commits 123d43d (`format-1`,
 * `built-in-1`, `importing`) and b20d9cc (`format-2`, `built-in-2`), both called 0.1.0,
 * e3ac3779 (`sample-files`) and 6db39ff6 (`before-specs`).
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { access, cp, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { unzipSync } from 'fflate';
import { loadBuiltInRecipe } from '@lockstep/models';
import { version } from '@lockstep/shared';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { eventually, type Finished, root, start, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const stored = join(root, 'test/fixtures/stored-runs');
const moved = {
  recipe: ['--recipe', join(stored, 'recipe.mjs')],
  data: ['--data', join(stored, 'data')],
};

async function copyOf(t: TestContext, name: string): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'run');
  await cp(join(stored, name), directory, { recursive: true });
  return directory;
}

async function figuresOf(run: Finished): Promise<object> {
  const { weightsSha256 } = await run.completed();
  const losses = await readFile(join(run.directory, 'losses.jsonl'));
  return { weightsSha256, lossesSha256: createHash('sha256').update(losses).digest('hex') };
}

async function json(...path: string[]): Promise<Record<string, unknown>> {
  return JSON.parse(await readFile(join(...path), 'utf8')) as Record<string, unknown>;
}

/** The recipe and the data of each run of 0.9.0. Those of sample files are in data.zip. */
const beforeSpecs: Readonly<Record<string, readonly [recipe: string, data?: string]>> = {
  images: ['sample-files/images.mjs'],
  sound: ['sample-files/sound.mjs'],
  music: ['sample-files/music.mjs'],
  video: ['sample-files/video.mjs'],
  arrays: ['sample-files/images.mjs', 'data'],
  text: ['sample-files/text.mjs', 'before-specs/texts'],
  table: ['sample-files/table.mjs', 'table.csv'],
};

describe('runs of earlier releases', () => {
  for (const [name, starts] of [
    // Terms continue from what older versions called epochs.
    [
      'format-1',
      [
        { epoch: 1, term: undefined },
        { epoch: undefined, term: 2 },
      ],
    ],
    [
      'format-2',
      [
        { epoch: undefined, term: 1 },
        { epoch: undefined, term: 2 },
      ],
    ],
  ] as const) {
    test(`a moved run with checkpoint ${name} exports and resumes to the same weights`, async (t) => {
      const directory = await copyOf(t, name);
      const to = join(directory, '../exported');
      // The data is nowhere that the run knows of, and not needed.
      const exporting = start(t, 'coordinator', [
        'export',
        '--run-dir',
        directory,
        '--to',
        to,
        ...moved.recipe,
      ]);
      assert.deepEqual(await exporting.exited, { code: 0, signal: null }, exporting.output());
      assert.deepEqual((await json(to, 'export.json'))['pictures'], {
        shape: [4, 4],
        range: [-1, 1],
      });

      const { steps, ...expected } = await json(stored, 'expected.json');
      const run = await trainHere(t, {
        directory,
        args: ['--resume', ...moved.recipe, ...moved.data, '--steps', String(steps)],
      });
      assert.deepEqual(await figuresOf(run), expected);
      const started = (await run.events()).filter(
        (line) => line['event'] === 'coordinator-started',
      );
      assert.deepEqual(
        started.map(({ epoch, term }) => ({ epoch, term })),
        starts,
      );
    });
  }

  // A new run would find groups, test lists, a copied folder, an .m4a file and thumbnails there.
  for (const kind of ['images', 'sound', 'music', 'video'])
    test(`a run of 0.8.0 on ${kind} keeps its files, split and final weights`, async (t) => {
      const files = join(stored, 'sample-files');
      const scratch = await temporaryDirectory(t);
      cacheIn(t, scratch);
      await writeFiles(scratch, unzipSync(await readFile(join(files, 'data.zip'))));
      const sources = ['--recipe', join(files, `${kind}.mjs`), '--data', join(scratch, kind)];
      const run = await trainHere(t, {
        directory: await copyOf(t, `sample-files/${kind}`),
        args: ['--resume', ...sources, '--steps', '6'],
      });
      assert.deepEqual(await figuresOf(run), (await json(files, 'expected.json'))[kind]);
    });

  for (const [kind, [recipe, data]] of Object.entries(beforeSpecs))
    test(`a run of 0.9.0 on ${kind} gains a data spec and keeps its final weights`, async (t) => {
      const scratch = await temporaryDirectory(t);
      cacheIn(t, scratch);
      await writeFiles(scratch, unzipSync(await readFile(join(stored, 'sample-files/data.zip'))));
      const path = data === undefined ? join(scratch, kind) : join(stored, data);
      const directory = await copyOf(t, `before-specs/${kind}`);
      const resume = (steps: string) =>
        trainHere(t, {
          directory,
          args: ['--resume', '--recipe', join(stored, recipe), '--data', path, '--steps', steps],
        });
      await (await resume('4')).completed();
      const { about } = await json(directory, 'config.json');
      assert.equal((about as { data: { format?: number } }).data.format, 2);
      const expected = await json(stored, 'before-specs/expected.json');
      assert.deepEqual(await figuresOf(await resume('6')), expected[kind]);
    });

  test('a run resumes after its recipe is converted to Windows line endings', async (t) => {
    const { steps, ...expected } = await json(stored, 'expected.json');
    const recipe = join(await temporaryDirectory(t), 'recipe.mjs');
    await writeFile(
      recipe,
      (await readFile(join(stored, 'recipe.mjs'), 'utf8')).replaceAll('\n', '\r\n'),
    );
    const args = ['--resume', '--recipe', recipe, ...moved.data, '--steps', String(steps)];
    assert.deepEqual(
      await figuresOf(await trainHere(t, { directory: await copyOf(t, 'format-2'), args })),
      expected,
    );
  });

  test('a run resumes with a warning if its old hash omitted an imported file', async (t) => {
    const { steps, ...expected } = await json(stored, 'expected.json');
    const sources = ['--recipe', join(stored, 'importing.mjs'), ...moved.data];
    const run = await trainHere(t, {
      directory: await copyOf(t, 'importing'),
      args: ['--resume', ...sources, '--steps', String(steps)],
    });
    assert.deepEqual(await figuresOf(run), expected);
    assert.match(
      run.output(),
      /WARN This run began with a version of Lockstep that did not record the files that a recipe imports/,
    );
  });

  test("a built-in recipe's run resumes and samples under another version", async (t) => {
    for (const name of ['built-in-1', 'built-in-2']) {
      const { about } = (await json(stored, name, 'config.json')) as {
        about: { lockstepVersion: string; recipeHash: string };
      };
      assert.notEqual(about.lockstepVersion, version);
      assert.equal(about.recipeHash, loadBuiltInRecipe('gan').hash);
    }
    const directory = await copyOf(t, 'built-in-1');
    // As `coordinator sample` leaves it there.
    await cp(
      join(directory, 'samples/step-000002.png'),
      join(directory, 'samples/step-000003-seed-0/all.png'),
    );
    const watching = start(t, 'coordinator', ['watch', '--run-dir', directory]);
    const url = await eventually(
      watching,
      'its address',
      () => /Live page at (\S+)\//.exec(watching.output())?.[1],
    );
    const image = await fetch(`${url}/grids/0/step-000002.png`);
    assert.equal(
      (await image.arrayBuffer()).byteLength,
      (await stat(join(directory, 'samples/step-000002.png'))).size,
    );

    const run = await trainHere(t, { directory, args: ['--resume'] });
    const { runs } = (await json(root, 'test/fixtures/reference-runs.json')) as {
      runs: Record<string, object>;
    };
    assert.deepEqual(await figuresOf(run), runs['gan']);

    // What a run leaves is public (docs/reference/upgrading.md).
    const { runDirectory } = (await json(root, 'test/fixtures/public-surface.json')) as {
      runDirectory: Record<string, string[]>;
    };
    for (const file of runDirectory['files']!) await access(join(directory, file));
    const lastLine = (await run.losses()).at(-1)!;
    for (const [name, value] of Object.entries({
      'summary.json': await run.summary(),
      'losses.jsonl': lastLine,
    }))
      for (const field of runDirectory[name]!) assert.ok(field in value, `${name}: ${field}`);
  });
});
