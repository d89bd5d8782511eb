/** Errors in a recipe's functions: each names its file and line, at once. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import { root, startRun, temporaryDirectory } from '../support/harness.ts';
import { mayRunUncompiled } from '../support/uncompiled.ts';

/**
 * Flags for a recipe in TypeScript, `evaluated.mjs` with a line that fails in place of another, and
 * the place that its error must name.
 */
async function recipeWith(
  t: TestContext,
  line: string,
  wrong: string,
): Promise<{ args: string[]; location: RegExp }> {
  const path = join(await temporaryDirectory(t), 'patterns.ts');
  const source = `interface Erased {\n  readonly only: 'types';\n}\n${await readFile(join(root, 'test/fixtures/evaluated.mjs'), 'utf8')}`;
  const changed = source.replace(line, wrong);
  assert.notEqual(changed, source);
  await writeFile(path, changed);
  const number = changed.slice(0, changed.indexOf('nowhere')).split('\n').length;
  return {
    args: ['--recipe', path, '--steps', '3', '--spawn', '--backend', 'jit'],
    location: new RegExp(`patterns\\.ts:${number}: `),
  };
}

const cases: Readonly<Record<string, readonly [line: string, wrong: string]>> = {
  'a network': ["tf.layers.dense({ name: 'logits'", "tf.layers.nowhere({ name: 'logits'"],
  'a loss': [
    'loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.classifier(image)),',
    'loss: tf.nowhere(),',
  ],
  'a shape in a loss': [
    'loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.classifier(image)),',
    'loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, 7), networks.classifier(image)), // nowhere',
  ],
  // Digits are mostly dark, and what a worker tries first is not.
  'a loss that fails with the data alone': [
    'loss: tf.losses.softmaxCrossEntropy(',
    'metrics: tf.mean(image).dataSync()[0] < 0.25 ? tf.nowhere() : {},\n        loss: tf.losses.softmaxCrossEntropy(',
  ],
  'an evaluation': [
    'const logits = networks.classifier(image);',
    'const logits = networks.nowhere(image);',
  ],
};

for (const [what, [line, wrong]] of Object.entries(cases)) {
  test(
    `an error in ${what} ends the run with its file and line, and no worker is started again`,
    { skip: what === 'a loss' && longOnly },
    async (t) => {
      if (wrong.includes('dataSync')) mayRunUncompiled(t);
      const { args, location } = await recipeWith(t, line, wrong);
      const run = await startRun(t, { args });
      assert.deepEqual(await run.exited, { code: 5, signal: null }, run.output());
      assert.match(run.output().trimEnd().split('\n').at(-1)!, location);
      assert.doesNotMatch(run.output(), /starting it again/);
    },
  );
}
