import { test } from 'node:test';

test('passes', () => {});
throw new Error('thrown while loading');
