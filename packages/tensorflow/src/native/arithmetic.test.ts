import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { switchesVariable } from '@lockstep/shared';
import { createRestart } from './arithmetic.ts';

describe('createRestart', () => {
  test('has a worker on cuda start again only for another choice of engines', () => {
    createRestart('cuda', false).check({});
    createRestart('cuda', false).check({ arithmeticWithout: 'sumsShardsOnGpu' });
    const run = { arithmeticWithout: 'pinsCudnnEngine' };
    createRestart('tensorflow', false).check(run);
    const restart = createRestart('cuda', false);
    const reason = "it starts again, for this run's choice of cuDNN's engines";
    assert.throws(() => restart.check(run), { code: 'stopped', message: reason });
    assert.throws(() => restart.after(reason), {
      code: 'backend-unavailable',
      message: new RegExp(`start the worker with ${switchesVariable}=pinsCudnnEngine `),
    });
  });
});
