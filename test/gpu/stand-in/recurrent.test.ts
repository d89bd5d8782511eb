import { describe, test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

describe('recurrent layers on cuda', { skip: withoutCuda }, () => {
  test('have the outputs and gradients of TF.js', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/recurrent.ts'));

  test('an LSTM of 100 time steps launches at most 10,000 kernels a step', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/recurrent-launches.ts', { computes: false }));
});
