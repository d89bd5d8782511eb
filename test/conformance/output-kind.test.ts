/**
 * The promises of every kind of output. Each gets the plan of a real recipe and its data, and
 * random numbers in place of a model's: an untrained model generates no better ones.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  type CommandContext,
  findOutputKind,
  loadOutputKind,
  type OutputKind,
  outputKinds,
  playableTypes,
  renderReport,
} from '@lockstep/outputs';
import {
  elementCount,
  type GenerateRequest,
  type NumberSpec,
  type Recipe,
  sampleInput,
  sequence,
  silentLogger,
  textGenerator,
  uniform,
} from '@lockstep/shared';
import { PNG } from 'pngjs';
import { evaluate } from '../../packages/coordinator/src/commands/evaluating/evaluate.ts';
import { sample } from '../../packages/coordinator/src/commands/sampling/sample.ts';
import { samplingTable } from '../../packages/coordinator/src/commands/trained/with-trained.ts';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { describeRun } from '../../packages/coordinator/src/reporting/describe-run.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { writeRecipeData } from '../support/recipe-data.ts';
import { series, seriesRecipe } from './series-kind.ts';

/** A built-in recipe for each kind. A new kind fails here until it has one. */
const recipes: Readonly<Record<string, string>> = {
  images: 'pictures',
  text: 'gpt',
  numbers: 'table',
  music: 'music',
  sound: 'sound',
  video: 'video',
  'translated images': 'pix2pix',
};

/** Appends the seventh kind to the list for one test. Returns the flags of a run of it. */
async function addSeries(t: TestContext): Promise<string[]> {
  const list = outputKinds as OutputKind[];
  list.push(series);
  t.after(() => list.pop());
  const path = join(await temporaryDirectory(t), 'series.mjs');
  await writeFile(path, seriesRecipe);
  return ['--recipe', path, '--data', join(root, 'examples/waves-data.mjs')];
}

/** Returns random values in the shape of a worker's answer, some outside the data's range. */
function randomValues(
  recipe: Recipe,
  { count, writing, sampleSeed = 0 }: GenerateRequest,
): Float32Array {
  const bits = sequence(sampleSeed, 0, 0, 0);
  const text = textGenerator(recipe);
  if (text !== undefined) {
    const { classes } = recipe.data![text.continues] as NumberSpec;
    return Float32Array.from({ length: count * writing!.length }, () => bits() % classes!);
  }
  const length = count * elementCount(sampleInput(recipe)!.spec.shape);
  // The categories of a table are whole numbers.
  const draw = recipe.columns === undefined ? () => 3 * uniform(bits) - 1.5 : () => bits() % 3;
  return Float32Array.from({ length }, draw);
}

async function openContext(
  t: TestContext,
  kind: OutputKind,
): Promise<{ context: CommandContext; printed: string[] }> {
  const { folder, argsFor } = await writeRecipeData(t);
  const name = recipes[kind.name]!;
  const args =
    kind === series
      ? await addSeries(t)
      : ['--recipe', name, ...argsFor(name), '--hold-out', '0.5'];
  const flags = resolveOptions(await parseCommandLine([...args, '--steps', '1']), undefined);
  const prepared = await planRun(flags, { devices: 'cpu', log: silentLogger });
  await prepared.close();
  const printed: string[] = [];
  const context: CommandContext = {
    model: {
      ...describeRun(prepared, folder),
      runId: 'a-run',
      step: 1,
      settings: prepared.plan.run,
      dataDecisions: prepared.plan.dataDecisions,
      hashWeights: async () => ({ weightsSha256: { network: 'a-hash' } }),
      generate: async (request) => ({
        values: randomValues(prepared.recipe, request),
        backend: 'jit',
      }),
    },
    seed: 0,
    log: silentLogger,
    onText: (text) => void printed.push(text),
    openModel: () => assert.fail('no flag names another run'),
  };
  return { context, printed };
}

async function checkPreviews(kind: OutputKind, { model, log }: CommandContext): Promise<void> {
  const { request, format, render } = (await kind.createPreviewer(model, log))!;
  const preview = async (sampleSeed: number) =>
    render((await model.generate({ ...request, sampleSeed })).values);
  const { bytes, attachment } = await preview(0);
  if (format === 'png') assert.ok(PNG.sync.read(Buffer.from(bytes)).width > 0);
  else assert.notEqual(new TextDecoder('utf-8', { fatal: true }).decode(bytes).trim(), '');
  if (attachment !== undefined && attachment.ending in playableTypes)
    assert.match(
      Buffer.from(attachment.bytes).toString('latin1', 0, 12),
      new RegExp(attachment.ending, 'i'),
    );
  assert.deepEqual((await preview(0)).bytes, bytes);
  assert.notDeepEqual((await preview(1)).bytes, bytes);
}

async function checkSamples(kind: OutputKind, context: CommandContext): Promise<void> {
  const write = async (sampleSeed: number) => {
    const { request, files, texts } = await kind.planSamples(context, { count: 2 });
    assert.equal(request.count, 2);
    const written = new Map<string, string | Uint8Array>();
    const { values } = await context.model.generate({ ...request, sampleSeed });
    texts?.(values);
    for await (const [name, content] of files(values)) {
      assert.match(name, /^\w+\.\w+$/);
      assert.ok(!written.has(name) && content.length > 0, name);
      written.set(name, content);
    }
    return written;
  };
  const first = await write(0);
  assert.deepEqual(await write(0), first);
  assert.notDeepEqual(await write(1), first);
}

async function checkEvaluation(kind: OutputKind, context: CommandContext): Promise<void> {
  // The default features of images would be downloaded.
  const flags = { count: 4, ...('features' in kind.flags.evaluate && { features: 'none' }) };
  const { results, page, summary } = await kind.evaluate!({ ...context, seed: 7 }, flags);
  const { runId, step, seed, weightsSha256, datasetSha256 } = JSON.parse(
    JSON.stringify(results),
  ) as Record<string, unknown>;
  assert.deepEqual(
    [runId, step, seed, weightsSha256, datasetSha256],
    ['a-run', 1, 7, { network: 'a-hash' }, context.model.dataset.sha256],
  );
  const report = renderReport(page);
  for (const part of ['<h1>Evaluation of a-run</h1>', '<th>How it was computed</th>'])
    assert.ok(report.includes(part), part);
  assert.ok(summary.length > 0);
  assert.deepEqual((await kind.evaluate!({ ...context, seed: 7 }, flags)).results, results);
}

describe('kinds of output', () => {
  // Kinds that predict from given samples. test/recipes/translation.test.ts has their files and scores.
  const predicting = outputKinds.filter(({ evaluatesInProcess }) => evaluatesInProcess);
  for (const kind of predicting)
    test(`${kind.name}: is selected for its recipe, and refers sample to predict`, async (t) => {
      const { context } = await openContext(t, kind);
      assert.equal(await loadOutputKind(context.model.recipe), kind);
      await assert.rejects(kind.planSamples(context, {}), { code: 'usage', message: / predict / });
    });

  const generating = outputKinds.filter((kind) => !predicting.includes(kind));
  for (const kind of [...generating, series as OutputKind])
    test(kind.name, async (t) => {
      const { context, printed } = await openContext(t, kind);
      await t.test(
        'is selected for its recipe, but not for one that generates nothing',
        async () => {
          const { generate: _, ...withoutGenerate } = context.model.recipe;
          assert.equal(findOutputKind(context.model.recipe), kind);
          assert.equal(await loadOutputKind(context.model.recipe), kind);
          assert.equal(findOutputKind(withoutGenerate), undefined);
        },
      );
      await t.test('renders previews that depend on the samples alone', () =>
        checkPreviews(kind, context),
      );
      await t.test('writes deterministic files, and prints only if it declares so', async () => {
        await checkSamples(kind, context);
        assert.equal(printed.length > 0, kind.printsSamples === true);
      });
      if (kind.evaluate !== undefined)
        await t.test('scores reproducibly and names the scored model', () =>
          checkEvaluation(kind, context),
        );
      await t.test('rejects a flag that belongs to another output kind', async () => {
        const refusal = {
          code: 'usage',
          message: /^--of-another does not apply to .*\. Drop it\.$/,
        };
        await assert.rejects(kind.planSamples(context, { ofAnother: 1 }), refusal);
        if (kind.evaluate !== undefined)
          await assert.rejects(kind.evaluate(context, { ofAnother: 1 }), refusal);
      });
    });

  test('each flag is defined once across output kinds and commands', () => {
    for (const command of ['sample', 'evaluate'] as const) {
      const tables = [samplingTable, ...outputKinds.map(({ flags }) => flags[command])];
      const all = Object.assign({}, ...tables) as Record<string, unknown>;
      for (const [name, spec] of tables.flatMap((table) => Object.entries(table)))
        assert.equal(spec, all[name], name);
    }
  });

  test('a new output kind works without changes to the coordinator', async (t) => {
    const args = [...(await addSeries(t)), '--steps', '2', '--tensorboard'];
    const run = await trainHere(t, { args });
    const read = (...path: string[]): Promise<string> =>
      readFile(join(run.directory, ...path), 'utf8');
    const preview = await read('texts/step-000002.txt');
    assert.match(run.output(), /Series of step 2: [^]* sample --run-dir \S+ --offset 10/);
    const [events] = await readdir(join(run.directory, 'tensorboard'));
    assert.ok((await read('tensorboard', events!)).includes(preview.split('\n')[0]!));

    const common = ['--run-dir', run.directory, '--backend', 'jit', '--log-level', 'error'];
    assert.equal(await sample([...common, '--offset', '100']), 0);
    assert.equal(
      await read('samples/step-000002-seed-0/0.series'),
      preview.split('\n')[0]!.replaceAll(/-?\d+/g, (value) => String(Number(value) + 100)),
    );
    await assert.rejects(sample([...common, '--class', 'cat']), /makes series\. Drop it/);
    assert.equal(await evaluate(common), 0);
    assert.match(await read('evaluation/step-000002-seed-0/report.html'), /Amplitude/);
  });
});
