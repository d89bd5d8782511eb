import { describe, test } from 'node:test';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { checkBase, checkQuantizedBase } from '../conformance/base-suite.ts';
import { checkResNet } from '../conformance/resnet-suite.ts';
import { requireBuild } from '../support/tensorflow.ts';

describe('frozen base models on TensorFlow', () => {
  test('16-bit matrices compute like plain tensors, eager and compiled', async (t) => {
    if (requireBuild(t)) await checkBase(t, await loadTensorflow());
  });

  test('8-bit, 4-bit and sliced matrices compute like plain tensors', async (t) => {
    if (requireBuild(t)) await checkQuantizedBase(t, await loadTensorflow());
  });

  test('a ResNet matches timm', async (t) => {
    if (requireBuild(t)) await checkResNet(t, await loadTensorflow());
  });
});
