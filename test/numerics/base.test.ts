import { test } from 'node:test';
import { checkBase } from '../conformance/base-suite.ts';
import { wasm } from './setup.ts';

test('a base computes as plain tensors do, on wasm', async (t) => checkBase(t, await wasm()));
