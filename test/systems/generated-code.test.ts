/** Primitives, random graphs and sweeps give their reference's bits also with the calls of Windows, and in NEON. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { build } from 'esbuild';
import { isLong } from '../support/form.ts';
import { root, within } from '../support/harness.ts';
import { seed } from '../support/seed.ts';
import { arm64, startOn, timeoutMs, windows } from './systems.ts';

// It imports the packages as they were built, and has none of this system's paths in it.
const compare = join(process.env['LOCKSTEP_TESTS']!, 'compare.mjs');
await build({
  entryPoints: [join(root, 'test/jit/compare.ts')],
  outfile: compare,
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
});

for (const [name, system, instructionSet] of [
  ['Windows', windows, 'avx2'],
  ['arm64', arm64, 'neon'],
] as const)
  test(
    `primitives and random graphs have the interpreter's bits on ${name}`,
    { skip: system.skip },
    async (t) => {
      const program = await startOn(t, system, [compare, String(seed), isLong ? '400' : '20']);
      await within(program, 'the end', program.exited, timeoutMs);
      const { problems, instructionSets } = JSON.parse(program.output());
      assert.deepEqual(problems, []);
      assert.equal(instructionSets.at(-1), instructionSet);
    },
  );
