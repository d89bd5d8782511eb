/**
 * A frozen base on the stand-in: it goes to the GPU once, in its 16 bits, for the fingerprint and
 * all steps together.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  endless,
  eventually,
  root,
  start,
  startRun,
  temporaryDirectory,
} from '../../support/harness.ts';
import { writeBase } from '../../support/made-up-base.ts';
import { countsOf, standIn, withoutCuda } from './stand-in.ts';
import { allDigits } from '../../support/few-digits.ts';

test(
  'a frozen base model and the data are uploaded to the GPU once',
  { skip: withoutCuda },
  async (t) => {
    const directory = await temporaryDirectory(t);
    const cache = { XDG_CACHE_HOME: join(directory, 'cache') };
    const width = 2048;
    const layers = 9;
    const baseBytes = 2 * width * (784 + (layers - 1) * width);
    const base = writeBase(join(directory, 'base'), { width, layers });
    const recipe = ['--recipe', join(root, 'test/fixtures/on-base.mjs')];
    const run = await startRun(t, {
      args: [...recipe, ...allDigits, ...endless, '--init-from', base, '--workers', '1'],
      environment: cache,
    });
    const environment = { ...(await standIn(directory)), ...cache };
    const { child } = start(
      t,
      'worker',
      ['--connect', await run.endpoint(), '--backend', 'cuda', ...recipe],
      environment,
    );
    await eventually(run, 'three steps', async () => (await run.losses()).length >= 3, 600_000);
    const { uploadedBytes, downloadedBytes } = countsOf(directory, child.pid!);
    const counts = `${uploadedBytes} bytes up and ${downloadedBytes} down in ${(await run.losses()).length} steps; the base has ${baseBytes}`;
    t.diagnostic(counts);
    // The GPU keeps MNIST too.
    const onceBytes = baseBytes + 60_000 * 784;
    assert.ok(
      uploadedBytes >= onceBytes &&
        uploadedBytes < onceBytes + baseBytes / 2 &&
        downloadedBytes < baseBytes / 2,
      counts,
    );
  },
);
