/** A tiny language model on the stand-in that computes, beside the same on the CPU. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { longOnly } from '../../support/form.ts';
import { startRun, temporaryDirectory } from '../../support/harness.ts';
import { writeRecipeFiles } from '../../support/recipe-files.ts';
import { requireBuild } from '../../support/tensorflow.ts';
import { assertCloseLosses } from './numbers.ts';
import { countsIn, standIn, withoutCuda } from './stand-in.ts';

/** Returns the losses of two steps of LoRA, and what they asked of the GPU. */
async function train(t: TestContext, flags: string) {
  const folder = await temporaryDirectory(t);
  const { argsFor } = await writeRecipeFiles(folder);
  const common = '--recipe llama --spawn --workers 1 --steps 2 --batch-size 2 --shards 1';
  const run = await startRun(t, {
    args: [
      ...`${common} --grid-every 0 --evaluate-every 0 ${flags}`.split(' '),
      ...argsFor('llama'),
    ],
    environment: {
      ...(await standIn(folder, { computes: true })),
      XDG_CACHE_HOME: join(folder, 'cache'),
    },
    timeoutMs: 600_000,
  });
  await run.completed();
  return { losses: await run.losses(), counts: await countsIn(folder) };
}

/** The CPU computes in float32. A bfloat16 has 8 bits of precision, which are 0.4 %. */
const ways = [
  { title: 'in 16 bits', both: '', gpu: '--precision half', tolerance: 3e-2, skip: longOnly },
  {
    title: 'on a base in 4 bits',
    both: '--set bits=4 ',
    gpu: '--precision float32',
    skip: longOnly,
  },
  { title: 'under XLA', both: '', gpu: '--precision float32 --execution xla', skip: longOnly },
  {
    title: 'in 16 bits on a base in 4 bits',
    both: '--set bits=4 ',
    gpu: '--precision half',
    tolerance: 3e-2,
  },
  {
    title: 'under XLA on a base in 4 bits',
    both: '--set bits=4 ',
    gpu: '--precision float32 --execution xla',
  },
];

/** The runs on the CPU, by their flags. */
const references = new Map<string, ReturnType<typeof train>>();

for (const { title, both, gpu, tolerance = 1e-4, skip = false } of ways)
  test(`Llama ${title} on the GPU matches the CPU`, { skip: withoutCuda || skip }, async (t) => {
    if (!requireBuild(t)) return;
    const onCpu = `${both}--backend tensorflow --precision float32`;
    if (!references.has(onCpu)) references.set(onCpu, train(t, onCpu));
    const expected = await references.get(onCpu)!;
    const { losses, counts } = await train(t, `${both}--backend cuda ${gpu}`);
    t.diagnostic(`within ${assertCloseLosses(losses, expected.losses, tolerance)}`);
    const hasHalves = counts.some(({ products16 }) => products16 > 0);
    assert.equal(hasHalves, gpu.includes('half'));
  });
