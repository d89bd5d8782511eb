import { describe, test } from 'node:test';
import { checkBase, checkQuantizedBase } from '../conformance/base-suite.ts';
import { checkResNet } from '../conformance/resnet-suite.ts';
import { wasm } from '../support/numerics.ts';

describe('frozen base models on wasm', () => {
  test('compute like plain tensors', async (t) => checkBase(t, await wasm()));

  test('a ResNet matches timm', async (t) => checkResNet(t, await wasm()));

  test('a quantized base gives the same numbers as on TensorFlow', async (t) =>
    checkQuantizedBase(t, await wasm()));
});
