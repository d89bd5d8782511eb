import type { TestContext } from 'node:test';

const variable = 'LOCKSTEP_REQUIRE_COMPILING';
/** Tests of one process may run side by side. */
const allowing = new Set<TestContext>();
let before = '';

/**
 * In tests, a function that runs uncompiled on `jit` is an error. This allows it for one test, and
 * for the programs that the test starts.
 */
export function mayRunUncompiled(t: TestContext): void {
  if (allowing.size === 0) before = process.env[variable] ?? '';
  allowing.add(t);
  process.env[variable] = '';
  t.after(() => {
    if (allowing.delete(t) && allowing.size === 0) process.env[variable] = before;
  });
}
