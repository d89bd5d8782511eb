// Preloaded by tests and benchmarks: whatever begins with a source of the project, a process or a
// thread, runs it through tsx. What does not, such as a test (scripts/bundle-tests.mjs), starts
// several times as fast without.
import { isMainThread } from 'node:worker_threads';

if (!isMainThread || process.argv[1]?.endsWith('.ts')) (await import('tsx/esm/api')).register();
