import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { costsWith, readCosts, defaultCosts } from './costs.ts';
import { describePlan } from './describe.ts';
import { type Cluster, estimate } from './estimate.ts';

/**
 * Round figures for tests of the formulas, which stay when the usual constants are measured again.
 */
const costs = {
  ...defaultCosts,
  secondsPerByte: [{ threads: 1, added: 0.25e-9, updated: 0.5e-9, message: 0.7e-9 }],
};
const cluster = {
  hosts: 8,
  gpus: 8,
  parameters: 100e6,
  linkBitsPerSecond: 25e9,
  computeSeconds: 0.4,
  costs,
};
const oneHost = { ...cluster, hosts: 1 };
/** Adding and updating take a fifth of the time with eight threads. */
const threaded = {
  ...costs,
  secondsPerByte: [
    ...costs.secondsPerByte,
    { threads: 8, added: 0.05e-9, updated: 0.1e-9, message: 0.7e-9 },
  ],
};

const arranged = (
  topology: 'star' | 'mesh',
  isHostOneWorker = false,
  changes: Partial<Cluster> = {},
) => estimate({ ...cluster, ...changes }, { topology, isHostOneWorker });
const planned = (changes: Partial<Cluster> = {}) =>
  describePlan({ ...cluster, threads: 1, ...changes }, 64);

describe('coordinator plan', () => {
  test('counts network traffic for the parameter server and for the all-reduce', () => {
    const star = arranged('star');
    const mesh = arranged('mesh');
    assert.equal(star.gradientBytes, 56 * 400e6);
    assert.equal(star.weightBytes, 56 * 400e6);
    // Each of the eight sends seven eighths of its gradient to other hosts, and then as much of the
    // sum. It receives meanwhile.
    assert.deepEqual([mesh.gradientBytes, mesh.weightBytes], [2 * 8 * 0.875 * 400e6, 0]);
    assert.equal(mesh.linkSeconds, (8 * mesh.gradientBytes) / 25e9);
  });

  test('counts one copy of the traffic for a multi-process worker', () => {
    assert.equal(arranged('star', true).weightBytes, arranged('star').weightBytes / 8);
    assert.equal(arranged('mesh', true).gradientBytes, 2 * 0.875 * 400e6);
    assert.deepEqual(
      [true, false].map((isHostOneWorker) =>
        arranged('mesh', isHostOneWorker).workerSeconds.toFixed(2),
      ),
      ['0.94', '0.04'],
    );
  });

  test('--wire bf16 halves gradient traffic, and bf16-both halves weight traffic too', () => {
    for (const topology of ['star', 'mesh'] as const) {
      const exact = arranged(topology);
      const rounded = arranged(topology, false, { wire: 'bf16' });
      assert.equal(rounded.gradientBytes, exact.gradientBytes / 2);
      assert.equal(rounded.weightBytes, exact.weightBytes);
      assert.equal(rounded.linkSeconds, exact.linkSeconds * (topology === 'star' ? 0.75 : 0.5));
      assert.equal(
        arranged(topology, false, { wire: 'bf16-both' }).linkSeconds,
        exact.linkSeconds / 2,
      );
    }
  });

  test('predicts no network traffic on a single host', () => {
    const alone = arranged('star', false, { hosts: 1 });
    assert.deepEqual([alone.linkSeconds, alone.messageSeconds, alone.exchangeSeconds], [0, 0, 0]);
    const rounded = ({
      addingSeconds,
      updatingSeconds,
      workerSeconds,
      stepSeconds,
    }: typeof alone): string[] =>
      [addingSeconds, updatingSeconds, workerSeconds, stepSeconds].map((seconds) =>
        seconds.toFixed(2),
      );
    assert.deepEqual(rounded(alone), ['0.70', '0.20', '0.20', '1.50']);
    assert.deepEqual(rounded(arranged('star', false, { hosts: 1, threads: 8, costs: threaded })), [
      '0.14',
      '0.04',
      '0.20',
      '0.78',
    ]);
    // More threads than were measured share the work evenly, until memory is the limit.
    const two = costsWith(costs, 2);
    const sixteen = costsWith(costs, 16);
    assert.deepEqual([two.added, two.updated, two.threads], [0.125e-9, 0.25e-9, 1]);
    assert.deepEqual(
      [sixteen.added, sixteen.updated].map((cost) => cost.toFixed(12)),
      ['0.000000000030', '0.000000000080'].map((cost) => Number(cost).toFixed(12)),
    );
  });

  test('recommends a batch size and shard count that keep the GPUs busy', () => {
    const text = planned({ ...oneHost, computeSeconds: 0.02 });
    assert.match(text, /^For 8 GPUs, a shard for each +a step +computing +speed-up$/m);
    assert.match(text, /^ {2}--batch-size 512 --shards 8 +58 ms +34 % +2\.8 x$/m);
    assert.match(text, /^ {2}--batch-size 4096 --shards 8 +198 ms +81 % +6\.5 x$/m);
    assert.match(
      text,
      /^With small batches .* the GPUs' copies\. Take the largest batch that your model learns well from, up to 4096\.$/m,
    );
    assert.match(text, /^A step of the smallest batch +mesh +star\n[^]*^A step +58 ms +1\.1 s$/m);
    assert.doesNotMatch(text, /--batch-size 8192|--topology|network/);
    assert.match(
      planned({ ...oneHost, parameters: 1e6 }),
      /^--batch-size 512 --shards 8 is enough\.$/m,
    );
    assert.match(
      planned({ ...oneHost, parameters: 1e9, computeSeconds: 0.02 }),
      /No batch of a sensible size makes up for that: take fewer GPUs\.$/m,
    );
  });

  test("predicts gpt2's step time within 20% of the simulated GPU's", () => {
    const gpt2 = {
      hosts: 1,
      gpus: 4,
      parameters: 123.75e6,
      computeSeconds: 0.03,
      gpuCopies: true,
      costs: defaultCosts,
    };
    assert.ok(Math.abs(arranged('star', false, gpt2).stepSeconds / 1.426 - 1) < 0.2);
  });

  test('names round trips as the bottleneck of small models on fast GPUs', () => {
    const text = planned({ ...oneHost, parameters: 1e5, computeSeconds: 0.005, phases: 2 });
    assert.match(text, /^Round trips +6\.0 ms +6\.0 ms$/m);
    assert.match(text, /waiting for round trips\. Take the largest batch/);
  });

  test('predicts a parameter server to beat all-reduce for two workers on a fast link', () => {
    const small = {
      hosts: 3,
      gpus: 1,
      parameters: 1.15e6,
      linkBitsPerSecond: 1e9,
      phases: 2,
      wire: 'fp8-int8',
      costs: defaultCosts,
    } as const;
    assert.ok(
      arranged('star', false, small).stepSeconds < arranged('mesh', false, small).stepSeconds,
    );
  });

  test('recommends how to send tensors between hosts', () => {
    assert.match(planned(), /^A step +2\.2 s +38 s +2\.3 s +6\.1 s$/m);
    assert.match(
      planned({ linkBitsPerSecond: 5e9 }),
      /^Use --topology mesh, and worker --processes 8 on each host\. .* for the network\. .* --wire bf16-both sends gradients and weights in half the bytes/m,
    );
    assert.match(
      planned({ gpus: 1, linkBitsPerSecond: 1e13 }),
      /^Use --topology mesh\. .* waiting for the workers' processors\./m,
    );
  });

  test('reads constants from a benchmark file, and rejects other files with advice', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-constants-'));
    t.after(() => rm(folder, { recursive: true }));
    const path = join(folder, 'constants.json');
    await writeFile(path, JSON.stringify({ ...threaded, later: 1 }));
    assert.deepEqual(await readCosts(path), threaded);
    const [one, eight] = threaded.secondsPerByte;
    for (const [text, pattern] of [
      ['{', /is not JSON/],
      [
        JSON.stringify({ ...threaded, secondsPerByte: [] }),
        /'secondsPerByte': expected ascending threads, from 1/,
      ],
      [JSON.stringify({ ...threaded, secondsPerByte: [eight, one] }), /expected ascending threads/],
      [
        JSON.stringify({ ...threaded, secondsPerByte: [{ ...one, added: 1 }] }),
        /'secondsPerByte\.0\.added'/,
      ],
    ] as const) {
      await writeFile(path, text);
      await assert.rejects(
        readCosts(path),
        (error) =>
          error instanceof LockstepError &&
          error.code === 'config-invalid' &&
          pattern.test(error.message) &&
          /npm run bench -- kernels/.test(error.message),
      );
    }
    await assert.rejects(readCosts(join(folder, 'none.json')), /cannot be read/);
  });
});
