/**
 * One command after another. Each either refuses and changes nothing, or leaves what an undisturbed
 * `--config` gives, and none loses a step unless it was asked to (invariant I9).
 */
import { describe, test } from 'node:test';
import { isLong } from '../support/form.ts';
import { dialects, useObjectStore } from '../support/object-store.ts';
import { drawHistory } from './draw.ts';
import { playHistory } from './play.ts';

const firstSeed = (1000 * Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1)) % 2 ** 31;

describe('histories of commands', { concurrency: false }, () => {
  for (let index = 0; index < (isLong ? 300 : 6); index += 1)
    test(`history ${index} loses nothing, and equals its repeat`, async (t) =>
      playHistory(
        t,
        await useObjectStore(t, dialects[index % dialects.length]!),
        drawHistory(firstSeed + index),
      ));
});
