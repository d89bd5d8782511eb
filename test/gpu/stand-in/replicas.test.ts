import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test(
  'GPU replicas match the parameter server bit for bit, and missing synchronization is detected',
  { skip: withoutCuda },
  (t) => assertPassesOnStandIn(t, 'test/gpu/stand-in/replicas.ts'),
);
