import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test(
  'replicas on a GPU have the bits of a star, and a missing wait shows',
  { skip: withoutCuda },
  (t) => assertPassesOnStandIn(t, 'test/gpu/stand-in/replicas.ts'),
);
