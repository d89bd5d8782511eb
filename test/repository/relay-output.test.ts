/** The status of `.ci/run` does not depend on who reads its output. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { root, temporaryDirectory } from '../support/harness.ts';
import { until } from '../support/processes.ts';

const length = 2 ** 21;

/** Relays a command that writes more than a pipe holds, makes the file `done`, and ends with 7. */
function relayed(done: string) {
  const program = `const fs = require('node:fs');
    process.stderr.write('!');
    fs.writeFileSync(1, 'x'.repeat(${length}));
    fs.writeFileSync(process.argv[1], '');
    process.exitCode = 7;`;
  const command = [
    join(root, 'scripts/relay-output.mjs'),
    process.execPath,
    '--eval',
    program,
    done,
  ];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'inherit'] });
  return { output: child.stdout, exited: once(child, 'exit') };
}

describe('CI output relay', () => {
  test('a late reader gets all output and the exit status', async (t) => {
    const done = join(await temporaryDirectory(t), 'done');
    const { output, exited } = relayed(done);
    await until('the end of the command', async () => existsSync(done));
    assert.equal((await text(output)).length, length + 1);
    assert.deepEqual(await exited, [7, null]);
  });

  test('a reader that exits early does not change the exit status', async (t) => {
    const { output, exited } = relayed(join(await temporaryDirectory(t), 'done'));
    output.destroy();
    assert.deepEqual(await exited, [7, null]);
  });
});
