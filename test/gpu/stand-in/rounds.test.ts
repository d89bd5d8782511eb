import { test } from 'node:test';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { withoutCuda } from './stand-in.ts';

test(
  'every GPU code path of a training round matches its stored hash',
  { skip: withoutCuda },
  (t) => assertPassesOnStandIn(t, 'test/gpu/stand-in/rounds.ts'),
);
