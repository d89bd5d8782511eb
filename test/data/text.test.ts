/**
 * Training on a text gives the same weights whoever reads it, and goes on whatever becomes of the
 * file with its tokenizer.
 */
import assert from 'node:assert/strict';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { tokenizerJson, writeFiles } from '../../packages/data/src/testing.ts';
import { root, startRun, startWorker, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

/** A recipe that learns which token follows which. */
const recipe = `
  const judge = ({ tf, networks, tokens }) => {
    const [count, length] = tokens.shape;
    const logits = networks.next(tf.slice(tokens, [0, 0], [count, length - 1]));
    const right = tf.mul(tf.oneHot(tf.slice(tokens, [0, 1], [count, length - 1]), 260), tf.logSoftmax(logits));
    return { loss: tf.neg(tf.mean(tf.sum(right, -1))) };
  };
  export default {
    name: 'pairs', batchSize: 16, epochs: 1, inputs: {},
    data: { tokens: { shape: [17], dtype: 'int32', classes: 260 } },
    networks: {
      next: (tf) => tf.sequential({ layers: [tf.layers.embedding({ name: 'logits', inputDim: 260, outputDim: 260, inputShape: [null] })] }),
    },
    phases: [{ name: 'predict', updates: 'next', inputs: ['tokens'], loss: judge }],
    evaluations: [{ name: 'test', inputs: ['tokens'], metrics: judge }],
    optimizers: { next: { kind: 'adam', learningRate: 0.1 } },
  };`;

describe('training on text', () => {
  test('is identical for any workers, and resumes without the original tokenizer file', async (t) => {
    const directory = await temporaryDirectory(t);
    const book = await readFile(join(root, 'docs/reference/data.md'), 'utf8');
    await writeFiles(directory, {
      'pairs.mjs': recipe,
      'book.txt': book,
      'copy/book.txt': `\ufeff${book.replaceAll('\n', '\r\n')}`,
      'gpt/tokenizer.json': tokenizerJson(),
    });
    cacheIn(t, join(directory, 'cache'));
    const tokenizer = join(directory, 'gpt');
    const text = [
      '--recipe',
      join(directory, 'pairs.mjs'),
      '--data',
      join(directory, 'book.txt'),
      '--tokenizer',
      tokenizer,
    ];
    const short = [...text, '--checkpoint-every', '4', '--evaluate-every', '8'];

    const whole = await trainHere(t, { args: [...short, '--steps', '8'] });
    const reference = await whole.completed();
    const [evaluation] = await whole.evaluations();
    assert.ok((evaluation!['metrics'] as { loss: number }).loss < 5, 'it learns');

    const half = await trainHere(t, { args: [...short, '--steps', '4'] });
    await rm(tokenizer, { recursive: true });
    const args = [...short, '--steps', '8', '--workers', '2', '--resume'];
    const resumed = await startRun(t, { args, directory: half.directory });
    // A copy that was saved by another system has the same tokens.
    const own = [
      '--recipe',
      join(directory, 'pairs.mjs'),
      '--data',
      join(directory, 'copy/book.txt'),
      '--tokenizer',
      half.directory,
    ];
    await startWorker(t, resumed, own);
    await startWorker(t, resumed, own.slice(0, 2));
    assert.deepEqual((await resumed.completed()).weightsSha256, reference.weightsSha256);
    assert.equal(await readFile(join(half.directory, 'tokenizer.json'), 'utf8'), tokenizerJson());
  });

  test('a resume rejects another --tokenizer, accepts a copy, and warns of a missing one', async (t) => {
    const directory = await temporaryDirectory(t);
    const other = JSON.parse(tokenizerJson()) as { model: { merges: unknown[] } };
    other.model.merges.pop();
    await writeFiles(directory, {
      'pairs.mjs': recipe,
      'book.txt': await readFile(join(root, 'CONTRIBUTING.md'), 'utf8'),
      'first/tokenizer.json': tokenizerJson(),
      'copy/tokenizer.json': tokenizerJson(),
      'other/tokenizer.json': JSON.stringify(other),
    });
    cacheIn(t, join(directory, 'cache'));
    const text = ['--recipe', join(directory, 'pairs.mjs'), '--data', join(directory, 'book.txt')];
    const train = (tokenizer: string, steps: number) =>
      trainHere(t, {
        args: [
          ...text,
          '--resume',
          '--steps',
          `${steps}`,
          '--tokenizer',
          join(directory, tokenizer),
        ],
        directory: join(directory, 'run'),
      });
    await train('first', 1);
    await assert.rejects(train('other', 2), {
      code: 'resume-invalid',
      message: /^--tokenizer cannot change when a run is resumed: .*other differs from the run's/,
    });
    assert.doesNotMatch((await train('copy', 2)).output(), /--tokenizer/);
    assert.match(
      (await train('gone', 3)).output(),
      /--tokenizer .*gone cannot be read: the run keeps/,
    );
  });
});
