/** A ResNet that blurs before its strides has the weights of a plain one, and is told by its config.json. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLogger } from '@lockstep/shared';
import { readResNet } from '../../packages/outputs/src/image/resnet-scores.ts';
import { refusal, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { writeRecipeFiles } from '../support/recipe-files.ts';

test('an anti-aliased ResNet is refused as a base and for scores, and a plain one is taken', async (t) => {
  const { folder, argsFor } = await writeRecipeFiles(await temporaryDirectory(t));
  const resnet = join(folder, 'resnet');
  const callIt = (architecture: string): Promise<void> =>
    writeFile(join(resnet, 'config.json'), JSON.stringify({ architecture, num_features: 64 }));
  const args = ['--recipe', 'resnet-classifier', ...argsFor('resnet-classifier'), '--steps', '1'];
  const message = /is an anti-aliased ResNet.*hf:timm\/resnet50\.a1_in1k/;

  for (const architecture of ['resnetblur18', 'resnetaa50']) {
    await callIt(architecture);
    for (const path of [resnet, join(resnet, 'model.safetensors')])
      await assert.rejects(readResNet(path, [], silentLogger), { code: 'init-invalid', message });
  }
  const runDirectory = ['--run-dir', join(folder, 'run')];
  assert.match((await refusal(t, 'coordinator', [...args, ...runDirectory])).output, message);

  await callIt('resnet18');
  assert.ok('conv1.kernel' in (await readResNet(resnet, [], silentLogger)).weights);
  await (await trainBare(t, { args })).completed();
});
