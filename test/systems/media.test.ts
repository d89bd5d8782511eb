/**
 * Music, sound and video are decoded to the same samples on every system, and written as the same
 * files.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { temporaryDirectory } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';
import { arm64, type PlayedSystem, real, startOn, windows } from './systems.ts';

async function hashesOn(t: TestContext, system: PlayedSystem): Promise<string[]> {
  // In a shared cache, one system would find what another has decoded.
  const variables = { XDG_CACHE_HOME: await temporaryDirectory(t) };
  const program = await startOn(t, system, ['test/systems/read-media.mjs'], { variables });
  assert.equal((await program.exited).code, 0, program.output());
  return program.output().match(/^\w+ [1-9]\d* [0-9a-f]{64} [0-9a-f]{64}/gm) ?? [];
}

for (const [name, system] of Object.entries({ Windows: windows, arm64 }))
  test(
    `on ${name}, media files decode to the same bits as on this system`,
    { skip: system.skip || longOnly },
    async (t) => {
      const expected = await hashesOn(t, real);
      assert.equal(expected.length, 3);
      assert.deepEqual(await hashesOn(t, system), expected);
    },
  );
