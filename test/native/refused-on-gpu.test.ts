/**
 * The list of what TensorFlow refuses on a GPU is that of its library for CUDA, where
 * `npm run native -- --cuda` has put one.
 */
import assert from 'node:assert/strict';
import { createReadStream, existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { explainRefusal, refusals } from '../../packages/tensorflow/src/cuda/refused-on-gpu.ts';
import { refusedOperations } from '../support/refused-operations.ts';
import { repository } from '../support/tensorflow.ts';

const library = `${process.env['LOCKSTEP_NATIVE_DIR'] || `${repository}/.native`}/cuda/tensorflow/libtensorflow_cc.so.2`;
/**
 * Matches the sentences in TensorFlow's library that refuse an operation on a GPU. XLA has
 * sentences of its own, for `--execution xla`.
 */
const refusal =
  /^[A-Z][ -~]*(not|not yet) (currently )?(available|supported|deterministic)\b[ -~]*$/;
const longest = 1000;

async function sentencesAbout(word: string, path: string): Promise<Set<string>> {
  const sentences = new Set<string>();
  let rest = Buffer.alloc(0);
  for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 24 })) {
    const bytes = Buffer.concat([rest, chunk as Buffer]);
    for (
      let at = bytes.indexOf(word);
      at >= 0 && at < bytes.length - longest;
      at = bytes.indexOf(word, at + 1)
    ) {
      const start = bytes.lastIndexOf(0, at) + 1;
      sentences.add(bytes.toString('latin1', start, bytes.indexOf(0, at)));
    }
    rest = bytes.subarray(-2 * longest);
  }
  return sentences;
}

describe('ops without deterministic GPU kernels', () => {
  test(
    'the list of errors matches the messages in the TensorFlow library',
    { skip: !existsSync(library) && 'no TensorFlow for CUDA: npm run native -- --cuda' },
    async () => {
      const found = [...(await sentencesAbout('eterminis', library))].filter(
        (text) => refusal.test(text) && !/XLA|HLO/.test(text),
      );
      assert.deepEqual(found.toSorted(), Object.keys(refusedOperations).toSorted());
    },
  );

  test('each explained error is in that list', () => {
    for (const message of Object.keys(refusals)) assert.ok(message in refusedOperations, message);
  });

  test('the error names the layer responsible; other errors pass through', () => {
    const logged =
      'Invalid TF_Status: 12\nMessage: Determinism is not yet supported in GPU implementation of Bincount.';
    assert.match(
      explainRefusal(logged)!.print(),
      /the layer categoryEncoding.*--backend tensorflow\.$/,
    );
    assert.equal(explainRefusal('Out of memory.'), undefined);
  });
});
