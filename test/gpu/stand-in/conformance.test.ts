import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test('backend cuda passes the conformance suite', { skip: withoutCuda }, (t) =>
  assertPassesOnStandIn(t, 'test/conformance/backend-cuda.test.ts'),
);
