/**
 * What the oldest stored runs need beyond stored-runs.test.ts. Commits 123d43d (`format-1`,
 * `built-in-1`, `importing`) and b20d9cc (`format-2`, `built-in-2`) wrote them, both called 0.1.0.
 */
import assert from 'node:assert/strict';
import { access, cp, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { eventually, root, start, startRun } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { assertEqualWithinRounding } from './rounding.ts';
import { lossesAfter, results } from './stored-results.ts';
import { copyOf, stored, storedRuns } from './stored-runs.ts';

async function json(...path: string[]): Promise<Record<string, unknown>> {
  return JSON.parse(await readFile(join(...path), 'utf8')) as Record<string, unknown>;
}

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
    test(`a moved run with checkpoint ${name} exports, and resumes in its next term`, async (t) => {
      const { scratch, directory, recipe, data } = await copyOf(t, name);
      const to = join(scratch, 'exported');
      // The data is nowhere that the run knows of, and not needed.
      const exporting = start(t, 'coordinator', [
        'export',
        '--run-dir',
        directory,
        '--to',
        to,
        ...recipe,
      ]);
      assert.deepEqual(await exporting.exited, { code: 0, signal: null }, exporting.output());
      assert.deepEqual((await json(to, 'export.json'))['pictures'], {
        shape: [4, 4],
        range: [-1, 1],
      });

      const args = ['--resume', ...recipe, ...data, '--steps', '160'];
      const run = await trainHere(t, { directory, args });
      assert.deepEqual(
        (await eventsNamed(run, 'coordinator-started')).map(({ epoch, term }) => ({ epoch, term })),
        starts,
      );
    });
  }

  test('a run without a data spec gains one, and resumes with that too', async (t) => {
    const name = 'before-specs/images';
    const { directory, recipe, data } = await copyOf(t, name);
    const resume = (steps: string) =>
      trainHere(t, { directory, args: ['--resume', ...recipe, ...data, '--steps', steps] });
    await resume('3');
    const { about } = await json(directory, 'config.json');
    assert.ok('spec' in (about as { data: object }).data);
    assertEqualWithinRounding(await lossesAfter(await resume('4'), 2), results[name]!.losses);
  });

  test('a complete run whose held-out rows have changed gives up its best score', async (t) => {
    const { directory, data } = await copyOf(t, 'table');
    const resume = () => trainHere(t, { directory, args: ['--resume', ...data] });
    await resume();
    const summary = await json(directory, 'summary.json');
    const best = { step: 4, evaluation: 'test', metric: 'error', value: 0 };
    await writeFile(join(directory, 'summary.json'), JSON.stringify({ ...summary, best }));
    await resume();
    assert.deepEqual(await json(directory, 'summary.json'), summary);
  });

  test('a worker with --data reads the data like the resumed run of 0.8.0 that it joins', async (t) => {
    const name = 'before-groups/numbers';
    const { directory, data } = await copyOf(t, name);
    const args = ['--resume', '--steps', '4', ...data];
    const run = await startRun(t, { directory, args: [...args, '--no-spawn'] });
    start(t, 'worker', ['--connect', await run.endpoint(), '--backend', 'wasm', ...data]);
    const { weightsSha256 } = await run.completed();
    const other = await trainHere(t, { directory: (await copyOf(t, name)).directory, args });
    assert.deepEqual(weightsSha256, (await other.completed()).weightsSha256);
  });

  test('a run resumes after its recipe is converted to Windows line endings', async (t) => {
    const name = 'format-2';
    const { scratch, directory, data } = await copyOf(t, name);
    const recipe = join(scratch, 'recipe.mjs');
    await writeFile(
      recipe,
      (await readFile(join(stored, 'recipe.mjs'), 'utf8')).replaceAll('\n', '\r\n'),
    );
    const args = ['--resume', '--recipe', recipe, ...data, '--steps', '160'];
    const run = await trainHere(t, { directory, args });
    const losses = await lossesAfter(run, storedRuns[name]!.step);
    assertEqualWithinRounding(losses, results[name]!.losses);
  });

  test("a built-in recipe's run shows its previews, and ends with today's files", async (t) => {
    const { directory } = await copyOf(t, 'built-in-1');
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
    assert.equal((await run.completed()).steps, 12);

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
