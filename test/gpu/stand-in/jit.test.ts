/** The backend `jit` on a GPU, which needs only the stand-in's driver. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import * as c from '@lockstep/compiler';
import { callsOf, planShard } from '../../../bench/gpu-traffic.ts';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { inTf32, largeCase, nestsOf } from '../../jit/on-gpu.ts';
import { randomCase } from '../../jit/random-graphs.ts';
import { bundledFile } from '../../support/bundled-program.ts';
import { isLong } from '../../support/form.ts';
import { launch, root, temporaryDirectory } from '../../support/harness.ts';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { type Machine, standIn, withoutCuda, withoutDriver } from './stand-in.ts';

/** What jit-start.ts prints on a machine. */
async function startOn(t: TestContext, machine: Partial<Machine>, args: string[] = [], more = {}) {
  const environment = await standIn(await temporaryDirectory(t), {
    computes: true,
    driverOnly: true,
    ...machine,
  });
  const program = await bundledFile(join(root, 'test/gpu/stand-in/jit-start.ts'));
  const run = launch(t, [process.execPath, ...program, ...args], { ...environment, ...more });
  assert.equal((await run.exited).code, 0, run.output());
  return run.output();
}

describe('jit on a GPU', { skip: withoutDriver }, () => {
  test('its kernels have the defined bits', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/jit-kernels.ts', { driverOnly: true }));

  test("its rounds have the CPU's bits", (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/jit-rounds.ts', { driverOnly: true }));

  test('a card has the fingerprint of CPUs unless it underflows otherwise', async (t) => {
    const machines = [
      {},
      { computeCapability: '6.1' },
      { underflow: 'after-denormal-rounding' },
      { underflow: 'before-rounding' },
    ] as const;
    const lines: string[] = [];
    for (const machine of machines) lines.push(await startOn(t, machine));
    const fingerprints = [await startOn(t, {}, ['cpu']), ...lines].map(
      (line) => /fingerprint (\w+)/.exec(line)![1],
    );
    assert.deepEqual(
      fingerprints.map((each) => fingerprints.indexOf(each)),
      [0, 0, 0, 3, 4],
    );
    assert.match(lines[2]!, /rounds numbers near 1e-38 otherwise than a CPU/);
  });

  const refusals: [string, Partial<Machine>, RegExp, string[]?][] = [
    [
      'computes wrongly',
      { hasUnfusedFma: true },
      /its results differ from the CPU's: .* gives .* instead of/,
    ],
    [
      'is too old',
      { computeCapability: '5.2' },
      /its compute capability is 5\.2, and Lockstep needs 6\.0/,
    ],
    ['has an old driver', { driver: '470.256' }, /needs NVIDIA's driver 525\.60 or newer/],
    ['is held by others', { contextError: 46 }, /exclusive or prohibited compute mode/],
    [
      'is too small for a shard',
      { memoryMebibytes: 40 },
      /memory is full.* Start a new run with --shards \d+/,
      ['gpu', '8192'],
    ],
  ];
  for (const [what, machine, message, args] of refusals)
    test(`a card that ${what} is refused`, async (t) => {
      const output = await startOn(t, machine, args);
      assert.match(output, /^gpu-unavailable: /m);
      assert.match(output, message);
    });

  test('tuned tiles change no bit, are noted, and need no cache', async (t) => {
    const cache = await temporaryDirectory(t);
    const folder = join(cache, 'lockstep', 'gpu-tiles');
    const [wanted] = /fingerprint \w+/.exec(await startOn(t, {}, ['cpu', '1024']))!;
    const launchesWith = async (XDG_CACHE_HOME: string) => {
      const output = await startOn(t, {}, ['gpu', '1024'], { XDG_CACHE_HOME });
      assert.ok(output.includes(wanted), output);
      return Number(/launches (\d+)/.exec(output)![1]);
    };
    const first = await launchesWith(cache);
    assert.ok((await readdir(folder)).length > 0);
    assert.ok((await launchesWith(cache)) < first / 2);
    await writeFile(join(cache, 'file'), '');
    assert.equal(await launchesWith(join(cache, 'file')), first);
  });
});

describe("the compiler's PTX", () => {
  test('assembles for the oldest and the newest GPUs', { skip: withoutCuda }, async (t) => {
    const folder = await temporaryDirectory(t);
    const ptxas = join(storeDirectory(), 'cuda/nvidia/cuda_nvcc/bin/ptxas');
    const count = isLong ? 40 : 5;
    const cases = Array.from({ length: count }).flatMap((_, index) => [
      randomCase(1, index),
      largeCase(1, index),
    ]);
    for (const capability of [c.oldestCapability, 12]) {
      const card = { capability, multiprocessors: 20, sharedBytes: 48 * 1024 };
      const graphs = [...cases, ...(c.isAmpere(card) ? cases.map(inTf32) : [])].map(
        ({ graph }) => graph,
      );
      const nests = graphs.flatMap((graph) => [...nestsOf(c.compileForGpu(graph, { card }))]);
      const texts = [
        ...new Set(nests.map(({ variants }, at) => variants[at % variants.length]!.write().ptx)),
      ];
      // One module has them all, each under another name.
      const [head] = texts[0]!.split('.visible');
      const entries = texts.map((text, at) =>
        text.slice(head!.length).replace(c.kernelName, `kernel${at}`),
      );
      const file = join(folder, `${capability}.ptx`);
      await writeFile(file, [head, ...entries].join(''));
      await promisify(execFile)(
        ptxas,
        [`--gpu-name=sm_${10 * capability}`, '--warning-as-error', file, '-o', `${file}.cubin`],
        { timeout: 600_000 },
      );
    }
  });

  test('has at most 250 kernels and moves 4 GB for a shard of the default GAN, which fits a small card', async () => {
    const { plans, samples } = await planShard('conv-gan');
    const calls = plans.flatMap(callsOf);
    assert.equal(samples, 2048);
    assert.ok(calls.length <= 250, `${calls.length}`);
    assert.ok(calls.reduce((sum, { nest }) => sum + nest.bytes, 0) <= 4e9);
    assert.ok(plans.every(({ scratchBytes }) => scratchBytes < 1e9));
  });
});
