// Lets one build of a clone run at a time: workers may start at once, also on hosts that share it.
import { mkdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const pollMs = 100;

/**
 * Resolves once this process holds the lock, which it keeps until it exits. The holder keeps
 * touching the file, so that the lock of a killed build is known by its time standing still.
 *
 * @param {string} file
 * @param {number} abandonedAfterMs
 */
export async function lockBuild(file, abandonedAfterMs = 10_000) {
  mkdirSync(dirname(file), { recursive: true });
  let last;
  while (!create(file)) {
    if (last === undefined) console.error('Waiting for another build of Lockstep.');
    const touchedMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs;
    if (last === undefined || last.touchedMs !== touchedMs)
      last = { touchedMs, seenMs: performance.now() };
    else if (performance.now() - last.seenMs > abandonedAfterMs) rmSync(file, { force: true });
    await sleep(pollMs);
  }
  setInterval(() => touch(file), abandonedAfterMs / 10).unref();
  process.on('exit', () => rmSync(file, { force: true }));
}

function create(file) {
  try {
    writeFileSync(file, '', { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  }
}

function touch(file) {
  try {
    utimesSync(file, new Date(), new Date());
  } catch {
    // This process was suspended for so long that another build has taken over, and has ended.
  }
}
