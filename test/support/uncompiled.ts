import type { TestContext } from 'node:test';

/**
 * In tests, a function that runs uncompiled on `jit` is an error. This allows it for one test, and
 * for the programs that the test starts.
 */
export function mayRunUncompiled(t: TestContext): void {
  const before = process.env['LOCKSTEP_REQUIRE_COMPILING'] ?? '';
  process.env['LOCKSTEP_REQUIRE_COMPILING'] = '';
  t.after(() => (process.env['LOCKSTEP_REQUIRE_COMPILING'] = before));
}
