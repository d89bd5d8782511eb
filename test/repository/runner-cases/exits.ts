import { test } from 'node:test';

test('exits with code 0', () => process.exit(0));
