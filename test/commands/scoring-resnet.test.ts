import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { silentLogger } from '@lockstep/shared';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { useMockHub } from '../../packages/models/src/hub/testing.ts';
import { readResNet } from '../../packages/outputs/src/image/resnet-scores.ts';
import { temporaryDirectory } from '../support/harness.ts';

async function publishResNets(t: TestContext): Promise<void> {
  const hub = await useMockHub(t);
  for (const seed of [18, 50]) {
    const folder = await writeTinyResNet(await temporaryDirectory(t), { seed });
    hub.publish(`timm/resnet${seed}.a1_in1k`, {
      'config.json': await readFile(join(folder, 'config.json')),
      'model.safetensors': await readFile(join(folder, 'model.safetensors')),
    });
  }
}

describe('the ResNet that scores images', () => {
  test('is never one that the model was trained against', async (t) => {
    await publishResNets(t);
    const { facts: usual } = await readResNet(undefined, [], silentLogger);
    assert.match(usual.source, /resnet18/);
    const { facts: other } = await readResNet(undefined, [usual], silentLogger);
    assert.match(other.source, /resnet50/);
    await assert.rejects(readResNet(usual.source, [usual], silentLogger), {
      code: 'usage',
      message: /too good\. Leave out --features/,
    });
    assert.deepEqual((await readResNet(other.source, [usual], silentLogger)).facts, other);
  });
});
