/**
 * Short runs on `cuda` against stored hashes: the ways through a round share their code, so that
 * comparing them with one another proves little. rounds.test.ts runs this file on the stand-in that
 * computes. UPDATE_GOLDEN=1 writes the hashes anew.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { initialFlat, sha256 } from '@lockstep/shared';
import { openAccelerator } from '../../../packages/tensorflow/src/cuda/accelerator.ts';
import type { Backend } from '../../../packages/tensorflow/src/backend/backend.ts';
import { tfjsNodeBackend } from '../../../packages/tensorflow/src/native/graph/backend.ts';
import { nvidiaDriver, pinnedStaging } from '../../../packages/tensorflow/src/cuda/cuda-driver.ts';
import { loadBackend } from '../../../packages/tensorflow/src/load/load-backend.ts';
import { bindingOf } from '../../../packages/tensorflow/src/native/binding/binding.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { root } from '../../support/harness.ts';
import { trainHere } from '../../support/here.ts';
import { everyUpdate, everyUpdateRun, mostlyEmpty, resultOf } from '../../support/replicas.ts';
import { isLong } from '../../support/form.ts';
import { replicaOf } from '../replica.ts';

const { tf } = (await loadBackend('cuda', undefined)).backend;

/** A worker's backend lasts as long as its process, and keeps registered memory mapped. */
const backends: Backend[] = [];

async function backendOf(): Promise<Backend> {
  const dependencies = { driver: nvidiaDriver, staging: pinnedStaging };
  const accelerator = openAccelerator(tf, pinnedStaging(), dependencies);
  backends.push(tfjsNodeBackend('cuda', 'the stand-in', tf, { accelerator }));
  return backends.at(-1)!;
}

const file = join(root, 'test/fixtures/gpu-hashes.json');
const isUpdating = process.env['UPDATE_GOLDEN'] === '1';
const stored = (isUpdating ? {} : JSON.parse(readFileSync(file, 'utf8'))) as Record<string, string>;

function assertStored(name: string, result: unknown): void {
  const hash = sha256(Buffer.from(JSON.stringify(result)));
  if (isUpdating) {
    stored[name] ??= hash;
    writeFileSync(file, `${JSON.stringify(stored, null, 2)}\n`);
  }
  assert.equal(hash, stored[name]);
}

const ways = {
  'a star that works ahead': '--topology star --workers 1',
  'a star with a message for each round': '--topology star --workers 1 --carrier inline',
  'a replica': '--topology mesh --workers 1',
  'a replica that is traced': '--topology mesh --workers 1 --trace',
  'replicas with buckets': '--topology mesh --workers 2',
};
type Way = keyof typeof ways;
const star: Way[] = ['a star that works ahead'];
const staged: Way[] = isLong ? [...star, 'replicas with buckets'] : star;

const runs: [name: string, recipe: string, flags: string, ways: Way[]][] = [
  ['every update', everyUpdate, '', Object.keys(ways) as Way[]],
  ['rounded gradients', everyUpdate, '--wire fp8-int8', staged],
  ['shards in which no sample counts', mostlyEmpty, '', staged],
  ['convolutions', 'conv-gan', '--set width=2 classes=false --quality-images 16', staged],
  ['sums on the host', everyUpdate, '--arithmetic-without sumsShardsOnGpu', star],
];
const ballot = { votes: () => [0, 1], note() {} };

describe('training rounds on a GPU', () => {
  for (const [name, recipe, flags, taken] of runs)
    for (const way of taken)
      test(`${name} matches its stored hash in ${way}`, async (t) => {
        const common = (await everyUpdateRun(t, 3)).map((each) =>
          each === everyUpdate ? recipe : each,
        );
        const args = [...common, ...`${flags} ${ways[way]}`.trim().split(' ')];
        const run = await trainHere(t, { args, backendOf, ballot, warn: assert.fail });
        const { weightsSha256, losses } = await resultOf(run);
        assertStored(name, { weightsSha256, losses });
      });

  // A whole private run draws a secret key, and so has no hash.
  test('clipped gradients of differential privacy match their stored hash', async () => {
    const privacy = { maxGradNorm: 1 } as never;
    const run = { seed: 5, batchSize: 6, shardCount: 3, privacy };
    const compute = await createCompute({
      backend: await backendOf(),
      recipe: builtInRecipe('vae'),
      run,
    });
    for (const [network, manifest] of Object.entries(compute.manifests))
      compute.setWeights(network, 0, initialFlat(manifest, 1, 0));
    const samples = Uint8Array.from({ length: 5 * 784 }, (_, index) => (index * index) % 251);
    const job = {
      phase: 0,
      round: 0,
      shards: [0, 1, 2],
      samples,
      poisson: { samples: 5, seed: 9 },
    };
    const { flats, outcomes } = await compute.gradient(job);
    assertStored('privacy', { sum: [...flats[0]!], outcomes });
    compute.dispose();
  });

  test('reassigned shards reuse the compiled graphs in both topologies', async (t) => {
    const recipe = builtInRecipe('gan');
    const run = { seed: 5, batchSize: 8, shardCount: 8 };
    const compute = await createCompute({
      backend: await backendOf(),
      recipe,
      run,
      warn: assert.fail,
    });
    const replica = await replicaOf(compute, recipe);
    const table = { count: 8, rows: new Map([['real', new Uint8Array(8 * 784)]]) } as never;
    const place = { step: 0, phase: 0, samplePosition: 0 };
    const added = t.mock.method(bindingOf(tf)!.runtime.c, 'TFE_ContextAddFunction');
    async function countNewGraphs(shards: number[]): Promise<number> {
      added.mock.resetCalls();
      const job = { ...place, shards, samples: new Uint8Array(0), table, next: place };
      for (const round of [0, 1]) {
        await compute.gradient({ ...job, round }, (_, length) => new Float32Array(length));
        compute.workAhead({ round: round + 1, shards });
      }
      (await replica.gradient({ ...job, round: 0 })).close(false);
      return added.mock.callCount();
    }
    assert.ok((await countNewGraphs([0, 1])) > 0);
    for (const shards of [[2, 3], [5], [1, 2, 3], [0, 1, 6, 7]])
      assert.equal(await countNewGraphs(shards), 0, shards.join());
    assert.equal(await countNewGraphs([0, 1, 2, 3]), 1, 'the sum of four terms');
    replica.dispose();
    compute.dispose();
  });
});
