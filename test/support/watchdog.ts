/**
 * Kills a test process in which no test has begun or ended for five minutes, and names the test
 * that began last. scripts/test.mjs imports this into each process. A thread keeps the time, so
 * that an endless loop is ended too. Node 20's `--test-timeout` limits whole files.
 * LOCKSTEP_WATCHDOG_SECONDS sets another limit. On a machine that is overloaded, with more than four
 * runnable threads for each core, its seconds pass more slowly, as the tests do.
 */
import { once } from 'node:events';
import { afterEach, beforeEach } from 'node:test';
import { Worker } from 'node:worker_threads';

const thread = `
  const { writeSync } = require('node:fs');
  const { cpus, loadavg } = require('node:os');
  const usualLoad = 4 * Math.max(1, cpus().length);
  let timer;
  require('node:worker_threads').parentPort.on('message', ({ lastTest, limitSeconds }) => {
    clearInterval(timer);
    let seconds = 0;
    timer = setInterval(() => {
      seconds += Math.min(1, usualLoad / loadavg()[0]);
      if (seconds < limitSeconds) return;
      writeSync(2, 'No test has begun or ended for ' + limitSeconds + ' s. The last to begin was: ' + lastTest + '\\n');
      process.kill(process.pid, 'SIGKILL');
    }, 1000);
  });`;
const watchdog = new Worker(thread, { eval: true, execArgv: [] });
await once(watchdog, 'online');
watchdog.unref();

const state = {
  lastTest: 'none',
  limitSeconds: Number(process.env['LOCKSTEP_WATCHDOG_SECONDS'] ?? 300),
};
const restartTimer = (): void => watchdog.postMessage(state);
restartTimer();
beforeEach((t) => {
  state.lastTest = t.name;
  restartTimer();
});
afterEach(restartTimer);

/** Raises the limit for this process. */
export function allowSeconds(seconds: number): void {
  state.limitSeconds = Math.max(state.limitSeconds, seconds);
  restartTimer();
}

/** Sets the limit for this process, also to a lower one. */
export function limitSeconds(seconds: number): void {
  state.limitSeconds = seconds;
  restartTimer();
}
