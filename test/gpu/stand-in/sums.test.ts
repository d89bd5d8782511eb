import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test('sums of three or more tensors have a fixed order on a GPU', { skip: withoutCuda }, (t) =>
  assertPassesOnStandIn(t, 'test/gpu/stand-in/sums.ts'),
);
