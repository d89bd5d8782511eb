import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test('gradient penalties on cuda agree with finite differences', { skip: withoutCuda }, (t) =>
  assertPassesOnStandIn(t, 'test/gpu/stand-in/penalties.ts'),
);
