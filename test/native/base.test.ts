import { test } from 'node:test';
import { loadTensorflow } from '../../packages/tensorflow/src/backends/tensorflow.ts';
import { checkBase, checkQuantizedBase } from '../conformance/base-suite.ts';
import { checkResNet } from '../conformance/resnet-suite.ts';
import { requireBuild } from '../support/tensorflow.ts';

test('a base whose matrices stay in 16 bits computes as plain tensors do, eager and compiled', async (t) => {
  if (requireBuild(t)) await checkBase(t, await loadTensorflow());
});

test('so does one that stays in 8 or 4 bits, and one that is multiplied in slices', async (t) => {
  if (requireBuild(t)) await checkQuantizedBase(t, await loadTensorflow());
});

test('a ResNet computes as timm does', async (t) => {
  if (requireBuild(t)) await checkResNet(t, await loadTensorflow());
});
