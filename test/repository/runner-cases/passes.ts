import { test } from 'node:test';

test('passes', () => console.log('printed by a passing test'));
test('is skipped', { skip: 'needs a GPU' }, () => {});
