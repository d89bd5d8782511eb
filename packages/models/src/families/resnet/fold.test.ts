import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { foldResNet } from './fold.ts';
import { tinyResNet } from './testing.ts';

describe('ResNet batch norm folding', () => {
  test('rejects models with unexpected layers', () => {
    const plain = tinyResNet({ bottleneck: true });
    const { 'bn1.running_var': variance, ...groupNorm } = plain;
    const grouped = { shape: [8, 2, 3, 3], values: new Float32Array(144) };
    assert.deepEqual(foldResNet(plain)['conv1.kernel']!.shape, [7, 7, 3, 8]);
    assert.throws(
      () => foldResNet({}),
      /it has no weight 'conv1.weight', so it is not a plain ResNet/,
    );
    assert.throws(() => foldResNet(groupNorm), /it has no weight 'bn1.running_var'/);
    assert.throws(
      () => foldResNet({ ...plain, 'layer1.0.se.fc1.bias': variance! }),
      /it has the weight 'layer1.0.se.fc1.bias'/,
    );
    assert.throws(
      () => foldResNet({ ...plain, 'layer1.0.conv2.weight': grouped }),
      /'layer1.0.conv2' has groups/,
    );
  });
});
