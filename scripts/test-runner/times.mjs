// The duration of each test file in seconds, while several run at a time.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The committed times, which are a copy of the record of a gate. */
export const committedTimes = 'test/seconds.json';
/** The times of this checkout's last runs. Git ignores the file. */
export const recordedTimes = 'test-seconds.json';

export function readTimes(path) {
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {};
}

/**
 * Adds the times of a run to the record in `root`. A file that has failed keeps its former time, and
 * one that is gone loses it.
 */
export function recordTimes(root, outcomes) {
  const path = join(root, recordedTimes);
  const times = { ...readTimes(join(root, committedTimes)), ...readTimes(path) };
  for (const { file, failures, seconds } of outcomes)
    if (failures.length === 0) times[file] = Number(seconds.toFixed(1));
  const files = Object.keys(times).filter(
    (file) => file.endsWith('.test.ts') && existsSync(join(root, file)),
  );
  const sorted = Object.fromEntries(files.sort().map((file) => [file, times[file]]));
  writeFileSync(path, `${JSON.stringify(sorted, null, 2)}\n`);
}
