/**
 * Holds back the tests of this process until `loaded` is called, for test files that share a
 * process (scripts/test.mjs).
 */
import { before } from 'node:test';

let release: () => void;
const loading = new Promise<void>((resolve) => (release = resolve));
before(() => loading);

export function loaded(): void {
  release();
}
