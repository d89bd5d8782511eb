import { test } from 'node:test';

test('leaves a timer that throws', () => {
  setTimeout(() => {
    throw new Error('thrown after the test');
  }, 50);
});
