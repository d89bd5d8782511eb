/**
 * Holds back the tests of this process until `loaded` is called, for test files that share a
 * process (scripts/test.mjs).
 */
import { writeFileSync } from 'node:fs';
import { before } from 'node:test';

let release: () => void;
const loading = new Promise<void>((resolve) => (release = resolve));
before(() => loading);

export function loaded(): void {
  // Tells the runner that no file has ended the process while it loaded.
  writeFileSync(`${process.argv[1]}.loaded`, '');
  release();
}
