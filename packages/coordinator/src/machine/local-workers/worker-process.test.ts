import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { type End, startWorkerProcess } from './worker-process.ts';

test('a worker that cannot start is reported with its own error and no stack trace', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'lockstep-worker-'));
  t.after(() => rm(folder, { recursive: true }));
  const preload = join(folder, 'preload.cjs');
  const environment = { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` };
  const worker = { name: 'local-0', args: [], environment, input: undefined, core: undefined };
  for (const [source, quoted] of [
    ["throw Object.assign(new Error('port taken'), { port: 1 });", "'Error: port taken'"],
    ["require('no-such-agent');", "'Error: Cannot find module 'no-such-agent''"],
    ['process.exit(1);', undefined],
  ] as const) {
    await writeFile(preload, source);
    const { lastLines } = await new Promise<End>((resolve) =>
      startWorkerProcess(worker, [], join(folder, 'log'), (line) => assert.fail(line), resolve),
    );
    assert.equal(lastLines, quoted);
  }
});
