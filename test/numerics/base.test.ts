import { test } from 'node:test';
import { checkBase, checkQuantizedBase } from '../conformance/base-suite.ts';
import { checkResNet } from '../conformance/resnet-suite.ts';
import { wasm } from '../support/numerics.ts';

test('a base computes as plain tensors do, on wasm', async (t) => checkBase(t, await wasm()));

test('a ResNet computes as timm does, on wasm', async (t) => checkResNet(t, await wasm()));

test('a quantized base has the numbers that it has with TensorFlow', async (t) =>
  checkQuantizedBase(t, await wasm()));
