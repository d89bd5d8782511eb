/**
 * That every documented command has work for all the workers that it starts or waits for, and for
 * all of their GPUs.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { defaultShardCount } from '@lockstep/shared';
import { root } from '../support/harness.ts';

const paths = [
  'README.md',
  'docs',
  'deploy',
  'examples',
  'packages/coordinator/README.md',
  'package.json',
];
const files = paths.flatMap((path) =>
  path.includes('.')
    ? [path]
    : readdirSync(join(root, path), { recursive: true, encoding: 'utf8' })
        .filter((name) => /\.(md|ya?ml|sbatch|mjs|ts)$/.test(name))
        .map((name) => join(path, name)),
);

function workersOf(command: string): number {
  const [, nodes, tasks, gpus = 1] =
    /--nodes=(\d+) --ntasks-per-node=(\d+)(?: --gpus-per-node=(\d+))?/.exec(command) ?? [];
  return nodes === undefined
    ? Number(/--workers[ ,'"]+(\d+)/.exec(command)?.[1] ?? 1)
    : Number(nodes) * Number(tasks) * Number(gpus);
}

/**
 * Number of shards that a documented command trains with. A recipe of somebody's own is taken for
 * the default one.
 */
function shardsOf(command: string): number {
  const valueOf = (flag: string): string | undefined =>
    new RegExp(`--${flag} ([\\w-]+)`).exec(command)?.[1];
  const recipe = recipeNames.find((name) => name === valueOf('recipe')) ?? 'gan';
  return Number(
    valueOf('shards') ??
      defaultShardCount(Number(valueOf('batch-size') ?? builtInRecipe(recipe).batchSize)),
  );
}

test('every documented command has enough shards for all of its workers', () => {
  const commands = files.flatMap((file) =>
    readFileSync(join(root, file), 'utf8')
      .split('\n')
      .filter((line) => /coordinator|lockstep\.sbatch/.test(line) && workersOf(line) > 1)
      .map((line) => ({ file, line: line.trim() })),
  );
  assert.ok(commands.length > 10);
  assert.deepEqual(
    commands.filter(({ line }) => workersOf(line) > shardsOf(line)),
    [],
  );
});
