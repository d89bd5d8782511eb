/**
 * One command after another. Each either refuses and changes nothing, or leaves what an undisturbed
 * `--config` gives, and none loses a step unless it was asked to (invariant I9).
 */
import { after, describe, test } from 'node:test';
import { isLong } from '../support/form.ts';
import { startObjectStore } from '../support/object-store.ts';
import { drawHistory } from './draw.ts';
import { playHistory } from './play.ts';

const store = await startObjectStore();
Object.assign(process.env, store.environment);
after(store.close);

const firstSeed = (1000 * Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1)) % 2 ** 31;

describe('histories of commands', { concurrency: false }, () => {
  for (let index = 0; index < (isLong ? 300 : 24); index += 1)
    test(`history ${index} loses nothing, and equals its repeat`, (t) =>
      playHistory(t, store, drawHistory(firstSeed + index)));
});
