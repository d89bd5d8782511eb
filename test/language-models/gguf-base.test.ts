/** A GGUF file alone is a base, and a quantized base is exported as it was trained. */
import assert from 'node:assert/strict';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { families, writeFamily } from './export-families.ts';
import { longOnly } from '../support/form.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

async function setUp(t: TestContext) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const data = join(folder, 'data');
  await mkdir(data);
  for (const split of ['train', 'test'])
    await writeFile(join(data, `${split}.jsonl`), tinyChats(split === 'train' ? 12 : 4));
  /** Resolves with the run, and its held-out loss. By default it hardly changes the model. */
  const train = async (base: string, ...flags: string[]) => {
    const rate = flags.includes('--learning-rate') ? [] : ['--learning-rate', '1e-12'];
    const args = [
      '--recipe',
      'llama',
      '--init-from',
      base,
      '--data',
      data,
      '--steps',
      rate.length > 0 ? '1' : '2',
      '--grid-every',
      '0',
      ...rate,
      ...flags,
    ];
    const run = await trainBare(t, { backendOf: wasm, args });
    return {
      run,
      loss: ((await run.evaluations()).at(-1) as unknown as { metrics: { loss: number } }).metrics
        .loss,
    };
  };
  let exported = 0;
  const exportAs = async (
    run: { directory: string },
    format: string,
    dtype = 'float32',
  ): Promise<string> => {
    const to = join(folder, `export-${(exported += 1)}`);
    await exportModel([
      '--run-dir',
      run.directory,
      '--format',
      format,
      '--dtype',
      dtype,
      '--to',
      to,
      '--log-level',
      'warn',
    ]);
    return format === 'gguf' ? join(to, 'model.gguf') : to;
  };
  return { folder, train, exportAs };
}

const assertNear = (found: number, wanted: number, most = 1e-4): void =>
  assert.ok(Math.abs(found - wanted) < most, `${found}, not ${wanted}`);

/** Families that only the long form has, since another one has their architecture in GGUF. */
const variations = [
  'smollm2',
  'qwen3, without an attention factor',
  'mistral-nemo, all weights',
  'phi3',
  'gemma3, which reads images',
];

describe('GGUF base models', () => {
  for (const [name, family] of Object.entries(families))
    test(
      `${name}: its GGUF file alone gives the held-out loss of the published model`,
      { skip: variations.includes(name) && longOnly },
      async (t) => {
        const { folder, train, exportAs } = await setUp(t);
        const { rope_scaling: rope } = family.config as { rope_scaling?: { rope_type?: string } };
        // The file does not say this, so it has to be what all published models have.
        const published =
          rope?.rope_type === 'llama3'
            ? { rope_scaling: { ...rope, original_max_position_embeddings: 8192 } }
            : {};
        await writeFamily(join(folder, 'model'), {
          ...family,
          config: { ...family.config, ...published },
        });
        const first = await train(join(folder, 'model'));
        assertNear((await train(await exportAs(first.run, 'gguf'))).loss, first.loss);
      },
    );

  test('a run on a quantized base exports with it, and resumes after its files move', async (t) => {
    const { folder, train, exportAs } = await setUp(t);
    const model = await writeTinyLlama(join(folder, 'model'));
    const published = await train(model);
    // As in Ollama's store.
    const blob = join(folder, 'sha256-0123');
    await rename(await exportAs(published.run, 'gguf', 'q8_0'), blob);
    for (const [base, ...flags] of [[model, '--set', 'bits=4'], [blob]] as [
      string,
      ...string[],
    ][]) {
      const untrained = await train(base, ...flags);
      assert.notEqual(untrained.loss, published.loss);
      assertNear(untrained.loss, published.loss, 0.3);
      const { run, loss } = await train(base, ...flags, '--learning-rate', '0.02');
      assert.ok(loss < untrained.loss - 0.05, `${loss} after ${untrained.loss}`);
      for (const format of ['safetensors', 'gguf'])
        assertNear((await train(await exportAs(run, format))).loss, loss);
      assertNear((await train(run.directory)).loss, loss);
      assert.match(
        await readFile(join(await exportAs(run, 'peft'), 'README.md'), 'utf8'),
        /quantized/,
      );
      if (base !== blob) continue;
      await rename(blob, `${blob}.gguf`);
      await rm(join(folder, 'lockstep/tokenizers'), { recursive: true });
      await trainBare(t, {
        backendOf: wasm,
        directory: run.directory,
        inherits: true,
        args: ['--resume', '--steps', '3', '--init-from', `base=${blob}.gguf`],
      });
    }
  });

  test('rejects a GGUF file with an unsupported feature, naming the feature', async (t) => {
    const { folder, train, exportAs } = await setUp(t);
    const file = await exportAs(
      (await train(await writeTinyLlama(join(folder, 'model')))).run,
      'gguf',
    );
    const whole = await readFile(file, 'latin1');
    const changes: [from: string, to: string, RegExp][] = [
      ['llama', 'mamba', /has the architecture mamba, and only llama, qwen2/],
      [
        'llama.vocab_size',
        'llama.expert_cnt',
        /has the setting llama\.expert_cnt, which is not implemented/,
      ],
      ['blk.1.ffn_up', 'blk.1.ffn_uq', /has no tensor 'blk\.1\.ffn_up\.weight'/],
      ['gpt-2', 'other', /with the pre-tokenizer 'other'.* Give --tokenizer/],
    ];
    for (const [from, to, sentence] of changes) {
      await writeFile(file, whole.replace(from, to), 'latin1');
      await assert.rejects(train(file), sentence);
    }
    await train(file, '--tokenizer', join(folder, 'model'));
  });

  test('accepts a folder with one GGUF file, but not two or a failed download', async (t) => {
    const { folder, train, exportAs } = await setUp(t);
    const published = await train(await writeTinyLlama(join(folder, 'model')));
    const exported = dirname(await exportAs(published.run, 'gguf'));
    assertNear((await train(exported)).loss, published.loss);
    for (const nameOrPath of [exported, join(folder, 'model')])
      await writeFile(join(nameOrPath, 'other.gguf'), '<html>');
    await assert.rejects(train(exported), /has 2 GGUF files: name one, such as .*model\.gguf/);
    await assert.rejects(
      train(join(exported, 'other.gguf')),
      /lacks the magic number of a GGUF file/,
    );
    assert.equal(
      (await train(join(folder, 'model'))).loss,
      published.loss,
      'safetensors come first',
    );
  });
});
