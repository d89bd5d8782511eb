import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { stopSignals } from './signals.ts';

/** Listens for signals that the test delivers itself, on a clock that it moves. */
function listen(t: TestContext) {
  const handlers = new Map<string, () => void>();
  const exitCodes: unknown[] = [];
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const on = t.mock.method(process, 'on', (signal: string, handler: () => void) => {
    handlers.set(signal, handler);
    return process;
  });
  const stop = stopSignals({ info: () => {} });
  on.mock.restore();
  t.mock.method(process, 'exit', (code: unknown) => exitCodes.push(code));
  return { stop, exitCodes, deliver: (signal: NodeJS.Signals): void => handlers.get(signal)!() };
}

describe('stop signals', () => {
  for (const [signal, exitCode] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)
    test(`${signal} forwarded by a launcher counts once; a later one ends the process`, async (t) => {
      const { stop, exitCodes, deliver } = listen(t);
      deliver(signal);
      deliver(signal);
      // The thread has computed for long, and only now hears the copy of a second launcher.
      t.mock.timers.tick(60_000);
      deliver(signal);
      assert.deepEqual(exitCodes, []);
      assert.equal((await stop).reason, `stopped by ${signal}`);
      await setImmediate();
      deliver(signal);
      assert.deepEqual(exitCodes, [exitCode]);
    });

  test('a different second signal ends the process, but SIGUSR2 never does', (t) => {
    const { exitCodes, deliver } = listen(t);
    for (const signal of ['SIGUSR2', 'SIGTERM', 'SIGUSR2'] as const) deliver(signal);
    assert.deepEqual(exitCodes, []);
    deliver('SIGINT');
    assert.deepEqual(exitCodes, [130]);
  });
});
