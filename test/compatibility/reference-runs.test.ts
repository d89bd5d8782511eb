/**
 * The runs whose weights and losses are recorded in test/fixtures/reference-runs.json still give
 * those bits: all of them on this Node, and one of them on other releases. `npm run setup:nodes`
 * installs those; without it they are skipped by name, or fail where LOCKSTEP_REQUIRE_NODES=1 (CI).
 *
 * `resumed` there has the weights of stored runs after two more steps, as the release `sameBitsAs`
 * gives them. A change of bits updates them, and sets `sameBitsAs` to null until the next release.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  bins,
  launch,
  root,
  type Summary,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { prepareResume } from './stored-runs.ts';

interface Figures {
  readonly weightsSha256: Summary['weightsSha256'];
  readonly lossesSha256: string;
}

const reference = JSON.parse(
  readFileSync(join(root, 'test/fixtures/reference-runs.json'), 'utf8'),
) as {
  readonly arguments: readonly string[];
  readonly runs: Readonly<Record<string, Figures>>;
  readonly resumed: Readonly<Record<string, Summary['weightsSha256']>>;
};
const recipes: Readonly<Record<string, string>> = {
  gan: 'gan',
  'gan-seed': 'gan-seed',
  lsgan: join(root, 'examples/lsgan.mjs'),
};
const free = ['--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];

/**
 * Trains a recipe on the release of Node at this path, workers too, and returns the hashes and
 * losses to compare.
 */
async function figuresOf(t: TestContext, node: string, recipe: string): Promise<Figures> {
  const directory = join(await temporaryDirectory(t), 'run');
  const flags = [
    ...reference.arguments,
    '--workers',
    '2',
    '--spawn',
    '--recipe',
    recipe,
    '--run-dir',
    directory,
    ...free,
  ];
  const run = launch(t, [node, bins.coordinator, ...flags]);
  assert.deepEqual(
    await within(run, 'the end of the run', run.exited),
    { code: 0, signal: null },
    run.output(),
  );
  // So the libraries with binaries of their own, ZeroMQ's and koffi's, have been loaded by all
  // three processes.
  if (process.platform === 'linux')
    assert.equal(
      readFileSync(join(directory, 'events.jsonl'), 'utf8').match(/"carrier":"shm"/g)?.length,
      2,
      run.output(),
    );
  const { weightsSha256 } = JSON.parse(
    readFileSync(join(directory, 'summary.json'), 'utf8'),
  ) as Summary;
  const losses = readFileSync(join(directory, 'losses.jsonl'));
  return { weightsSha256, lossesSha256: createHash('sha256').update(losses).digest('hex') };
}

describe('stored reference hashes', { concurrency: false }, () => {
  test('exist for exactly the recipes of this test', () =>
    assert.deepEqual(Object.keys(recipes), Object.keys(reference.runs)));

  for (const [name, recipe] of Object.entries(recipes)) {
    test(`${name} on this Node (${process.version}) gives its stored hashes`, async (t) => {
      assert.deepEqual(await figuresOf(t, process.execPath, recipe), reference.runs[name]);
    });
  }

  for (const [name, weightsSha256] of Object.entries(reference.resumed))
    test(`the stored run ${name} resumes to its stored hashes`, async (t) => {
      const { directory, args } = await prepareResume(t, name);
      const run = await trainHere(t, { directory, args });
      assert.deepEqual((await run.completed()).weightsSha256, weightsSha256);
    });

  for (const release of [22, 24, 26]) {
    if (process.version.startsWith(`v${release}.`)) continue;
    const node = join(root, `test/nodes/node_modules/node-${release}/bin/node`);
    const isSkipped = !existsSync(node) && process.env['LOCKSTEP_REQUIRE_NODES'] !== '1';
    test(
      `gan on Node ${release} gives its stored hashes`,
      { skip: isSkipped && `no Node ${release}: run npm run setup:nodes (Linux on x64)` },
      async (t) => {
        assert.match(
          execFileSync(node, ['--version'], { encoding: 'utf8' }),
          new RegExp(`^v${release}\\.`),
        );
        assert.deepEqual(await figuresOf(t, node, recipes['gan']!), reference.runs['gan']);
      },
    );
  }
});
