/**
 * Fine-tuning of published weights: a tiny GPT-2 of random weights goes on learning, from text,
 * weights and a tokenizer in the files that people have.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { copyOf } from '@lockstep/models';
import { startMockHub, useMockHub } from '../../packages/models/src/hub/testing.ts';
import { writeGpt2 } from '../numerics/random-gpt2.ts';
import { eventually, needsSignals, start, temporaryDirectory, within } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

const vocabulary = ['h', 'i', 'Ġ', 'Ċ', 'hi', 'Ġhi', '<|endoftext|>'];
/** A tokenizer.json like that of GPT-2, with a tiny vocabulary. */
const tokenizer = {
  added_tokens: [{ id: 6, content: '<|endoftext|>', special: true }],
  pre_tokenizer: { type: 'ByteLevel', add_prefix_space: false },
  normalizer: null,
  post_processor: null,
  decoder: { type: 'ByteLevel' },
  model: {
    type: 'BPE',
    vocab: Object.fromEntries(vocabulary.map((token, id) => [token, id])),
    merges: ['h i', 'Ġ hi'],
  },
};

/** Writes a tiny GPT-2 with its tokenizer, a recipe of its size, and a text. */
async function writeFiles(t: TestContext) {
  const folder = await temporaryDirectory(t);
  const model = folder;
  const text = join(folder, 'book.txt');
  const recipe = join(folder, 'recipe.ts');
  writeGpt2(model, { layers: 1, heads: 2, width: 8, vocabulary: vocabulary.length, positions: 16 });
  await writeFile(join(model, 'tokenizer.json'), JSON.stringify(tokenizer));
  await writeFile(text, 'hi hi\nih hi\n'.repeat(200));
  const settings = { layers: 1, heads: 2, width: 8, context: 8, vocabulary: vocabulary.length };
  await writeFile(
    recipe,
    Object.entries(settings).reduce(
      (copy, [name, value]) => copy.replace(new RegExp(`"${name}": \\d+`), `"${name}": ${value}`),
      copyOf('gpt'),
    ),
  );
  return { model, text, recipe };
}

describe('pretrained weights', () => {
  test('fine-tune on text bit-identically with one and two workers', async (t) => {
    const { model, text, recipe } = await writeFiles(t);
    const hashes = [];
    for (const workers of ['1', '2']) {
      const args = ['--recipe', recipe, '--data', text, '--init-from', model, '--workers', workers];
      const run = await trainHere(t, {
        backendOf: wasm,
        args: [...args, '--steps', '4', '--grid-every', '0'],
      });
      hashes.push((await run.completed()).weightsSha256);
      assert.match(
        run.output(),
        /Text becomes tokens by \S+tokenizer\.json, which came with the weights of --init-from\./,
      );
      assert.match(
        run.output(),
        /model\.safetensors: transformer takes all 16 \(of positions\/embeddings the first 8 of 16 rows\)\./,
      );
      // A run can be sampled, and goes on, without the folder.
      assert.deepEqual(
        JSON.parse(await readFile(join(run.directory, 'tokenizer.json'), 'utf8')),
        tokenizer,
      );
    }
    assert.deepEqual(hashes[0], hashes[1]);
  });

  test('a run pins the hub commit and resumes after the branch has moved', async (t) => {
    const { model, text, recipe } = await writeFiles(t);
    const files = {
      'config.json': await readFile(join(model, 'config.json')),
      'tokenizer.json': JSON.stringify(tokenizer),
    };
    const hub = await useMockHub(t);
    const commit = hub.publish('someone/tiny', {
      ...files,
      'model.safetensors': await readFile(join(model, 'model.safetensors')),
    });
    const args = [
      '--resume',
      '--recipe',
      recipe,
      '--data',
      text,
      '--init-from',
      'hf:someone/tiny',
      '--grid-every',
      '0',
    ];
    const { directory } = await trainHere(t, { backendOf: wasm, args: [...args, '--steps', '1'] });
    hub.publish('someone/tiny', { ...files, 'model.safetensors': 'other weights' });
    hub.asAnotherProcess();
    await trainHere(t, { backendOf: wasm, args: [...args, '--steps', '2'], directory });
    const config = JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as {
      initFrom: string;
      steps: number;
    };
    assert.deepEqual(
      [config.initFrom, config.steps, hub.requests],
      [`hf:someone/tiny@${commit}`, 2, []],
    );
  });

  test('Ctrl-C ends a download at once', { skip: needsSignals }, async (t) => {
    const { model, text, recipe } = await writeFiles(t);
    const files = {
      'config.json': '{}',
      'tokenizer.json': JSON.stringify(tokenizer),
      'model.safetensors': 'never sent',
    };
    const hub = await startMockHub(t, { 'someone/tiny': files });
    hub.intercept = (line) => line.startsWith('CDN');
    const args = [
      '--recipe',
      recipe,
      '--data',
      text,
      '--init-from',
      'hf:someone/tiny',
      '--run-dir',
      join(model, 'run'),
    ];
    const program = start(t, 'coordinator', args, hub.environment);
    await eventually(program, 'the download', () => hub.requests.includes('CDN model.safetensors'));
    program.child.kill('SIGINT');
    assert.equal((await within(program, 'its exit', program.exited)).code, 0);
  });
});
