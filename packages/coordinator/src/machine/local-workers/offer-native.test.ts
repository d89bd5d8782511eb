import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { NativeKind } from '@lockstep/tensorflow';
import { printed } from '@lockstep/shared';
import { createNativeOffer } from './offer-native.ts';

const work = (totalSteps: number, shape: number[], dtype = 'uint8') => ({
  totalSteps,
  run: { batchSize: 64 },
  dataset: { fields: [{ shape, dtype }] },
});
const short = work(1875, [28, 28, 1]);
const long = work(2000, [64, 64, 3]);

interface Situation {
  readonly options?: Partial<Parameters<typeof createNativeOffer>[0]>;
  readonly isNew?: boolean;
  readonly hasGpu?: boolean;
  readonly hasJit?: boolean;
  readonly installed?: NativeKind[];
  /** What the user answers. Undefined without a terminal. */
  readonly answer?: boolean;
  readonly fails?: boolean;
  readonly hasFailingAddon?: boolean;
}

/** What is asked, installed and logged, in its order. */
async function happenings(
  run: typeof long,
  {
    options,
    isNew = true,
    hasGpu = false,
    hasJit = false,
    installed = [],
    answer,
    fails,
    hasFailingAddon = false,
  }: Situation,
): Promise<string> {
  const seen: string[] = [];
  const note = (line: string): void => void seen.push(line);
  const confirm =
    answer === undefined
      ? undefined
      : async (question: string) => seen.push(`ask ${/\d+ MB/.exec(question)![0]}`) > 0 && answer;
  const offer = createNativeOffer(
    { spawn: true, backend: 'auto', initFrom: undefined, steps: undefined, ...options },
    isNew,
    {
      log: {
        info: (line) => note(/lockstep-native[^']*/.exec(printed(line))![0]),
        warn: () => note('warn'),
      },
      confirm,
      stop: new Promise(() => {}),
    },
    {
      hasGpu: async () => hasGpu,
      hasJit: () => hasJit,
      isInstalled: (kind) => installed.includes(kind),
      hasFailingAddon: async () => hasFailingAddon,
      downloadBytes: (kind) => (kind === 'cuda' ? 900e6 : 274e6),
      install: async (kind) =>
        seen.push(`install ${kind}`) > 0 && fails !== true && installed.push(kind) > 0,
    },
  );
  await offer.atStart();
  note('|');
  await offer.before(run);
  return seen.join(', ');
}

describe('offer to install native TensorFlow', () => {
  test('prompts in a terminal for a long wasm run, and prints the command elsewhere', async () => {
    assert.equal(await happenings(long, { answer: true }), '|, ask 274 MB, install tensorflow');
    assert.equal(
      await happenings(long, { answer: true, fails: true }),
      '|, ask 274 MB, install tensorflow, warn',
    );
    assert.equal(await happenings(long, { answer: false }), '|, ask 274 MB, lockstep-native');
    assert.equal(await happenings(long, {}), '|, lockstep-native');
    assert.equal(await happenings(work(1000, [128], 'int32'), {}), '|, lockstep-native');
    const eager: Situation = { hasJit: true, options: { execution: 'eager' } };
    assert.equal(await happenings(long, eager), '|, lockstep-native');
  });

  test('is made once, before reading data, for a GPU, pretrained model or named backend', async () => {
    assert.equal(
      await happenings(long, { answer: true, hasGpu: true }),
      'ask 900 MB, install cuda, |',
    );
    assert.equal(
      await happenings(short, { answer: false, hasGpu: true }),
      'ask 900 MB, lockstep-native --cuda, |',
    );
    assert.equal(
      await happenings(long, { answer: false, options: { initFrom: 'hf:a/b' } }),
      'ask 274 MB, lockstep-native, |',
    );
    assert.equal(
      await happenings(short, { answer: true, options: { backend: 'tensorflow' } }),
      'ask 274 MB, install tensorflow, |',
    );
  });

  test('is skipped if it would not help or the user chose a backend', async () => {
    assert.equal(
      await happenings(short, { answer: true, options: { initFrom: 'hf:a/b', steps: 3 } }),
      '|',
    );
    for (const situation of [
      { installed: ['tensorflow'] },
      { hasJit: true },
      { hasJit: true, options: { initFrom: 'hf:a/b' } },
      { installed: ['cuda'], hasGpu: true },
      { isNew: false, hasGpu: true },
      { options: { spawn: false }, hasGpu: true },
      { options: { backend: 'wasm' }, hasGpu: true },
    ] satisfies Situation[])
      assert.equal(
        await happenings(long, { answer: true, ...situation }),
        '|',
        JSON.stringify(situation),
      );
  });

  test("proposes CUDA only if tfjs-node-gpu's own addon does not work", async () => {
    const machine: Situation = { answer: true, hasGpu: true, installed: ['cuda'] };
    assert.equal(await happenings(short, machine), '|');
    assert.equal(
      await happenings(short, { ...machine, hasFailingAddon: true }),
      'ask 900 MB, install cuda, |',
    );
  });
});
