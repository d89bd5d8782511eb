import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError, msg } from '@lockstep/shared';
import { parseCommandLine } from '../options/command-line.ts';
import { type ConfigFile, resolveOptions } from '../options/resolve-options.ts';
import type { RunRequest } from '../planning/request.ts';
import { listPortChoices, openFirstFree } from './ports.ts';

/** How many addresses a run tries for `--bind` and for `--metrics-port`. */
async function countChoices(flags: string, file?: ConfigFile): Promise<number[]> {
  const commandLine = await parseCommandLine(flags.split(' '));
  const base = file && { path: 'config.json', file };
  const options = resolveOptions(commandLine, base);
  const request = { commandLine, origin: { base }, options } as RunRequest;
  const { bind, metricsPort } = listPortChoices(request);
  assert.deepEqual([bind[0], metricsPort[0]], [options.bind, options.metricsPort]);
  return [bind.length, metricsPort.length];
}

describe('listPortChoices', () => {
  test('offers alternatives to default ports only with --spawn', async () => {
    assert.deepEqual(await countChoices('--spawn'), [8, 8]);
    assert.deepEqual(await countChoices('--workers 2'), [1, 1]);
  });

  test('keeps an explicit port, even if it equals the default', async () => {
    assert.deepEqual(await countChoices('--spawn --metrics-port 9464'), [8, 1]);
    assert.deepEqual(await countChoices('--spawn --bind tcp://127.0.0.1:5555'), [1, 8]);
    assert.deepEqual(await countChoices('--spawn', { metricsPort: 9464 }), [8, 1]);
  });

  test('keeps the port behind a reverse proxy', async () => {
    assert.deepEqual(await countChoices('--spawn --metrics-url https://hub.example/a/'), [8, 1]);
  });

  test("offers alternatives only for a stored run's default ports", async () => {
    const file = { about: {}, bind: 'tcp://127.0.0.1:5555', metricsPort: 9470 };
    assert.deepEqual(await countChoices('--spawn', file), [8, 1]);
  });
});

describe('openFirstFree', () => {
  const advise = async () => msg`Use 9.`;
  async function open(port: number): Promise<number> {
    if (port < 0) throw new LockstepError('address-invalid', 'No port.');
    if (port < 3) throw new LockstepError('address-in-use', `${port} is taken.`);
    return port;
  }

  test('skips addresses in use, but fails on other errors', async () => {
    assert.equal(await openFirstFree([1, 2, 3, 4], open, advise), 3);
    await assert.rejects(openFirstFree([1, -1, 3], open, advise), { code: 'address-invalid' });
  });

  test('reports the first address with advice if all are in use', () =>
    assert.rejects(openFirstFree([1, 2], open, advise), {
      code: 'address-in-use',
      message: '1 is taken. Use 9.',
    }));
});
