import { describe, test } from 'node:test';

describe('outer', () => {
  test('passes', () => {});
  test('fails (in a subtest)', (t) =>
    t.test('inner', () => {
      throw new Error('the planned failure');
    }));
});
