import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { describe, test } from 'node:test';
import { system } from '@lockstep/shared';
import { bundledProgram } from '../../../../../test/support/bundled-program.ts';

const notices = [
  'WARNING: All log messages before absl::InitializeLog() is called are written to STDERR\n',
  'I0000 00:00:1798564212.869651    7500 port.cc:153] oneDNN custom operations are on. You may see slightly different numerical results.\n',
].join('');
const warning =
  'W0000 00:00:1798564212.869700    7500 port.cc:149]   a warning with \\n, * and $HOME\n';

/** Runs a process whose load writes this text to standard error, and then runs the code `end`. */
async function load(text: string, end: string, level = '2'): Promise<SpawnSyncReturns<string>> {
  const program = `
    import { writeSync } from 'node:fs';
    import { withoutLoadNotices } from ${JSON.stringify(new URL('./load-notices.ts', import.meta.url).href)};
    try {
      withoutLoadNotices(() => { writeSync(2, ${JSON.stringify(text)}); ${end} });
    } catch {}
    writeSync(2, 'later\\n');`;
  return spawnSync(process.execPath, await bundledProgram(program), {
    encoding: 'utf8',
    env: { ...process.env, TF_CPP_MIN_LOG_LEVEL: level },
  });
}

describe('while TensorFlow loads', { skip: !system.isLinux && 'needs Linux' }, () => {
  test("hides TensorFlow's notices and keeps other output, even if loading throws", async () => {
    assert.equal((await load(notices + warning, 'throw new Error();')).stderr, `${warning}later\n`);
  });

  test('prints the last output of a crashing process', async () => {
    assert.equal(
      (await load(`${notices}F0000 no AVX`, "process.kill(process.pid, 'SIGKILL');")).stderr,
      'F0000 no AVX\n',
    );
  });

  test('TF_CPP_MIN_LOG_LEVEL=0 shows the notices', async () => {
    assert.equal((await load(notices, '', '0')).stderr, `${notices}later\n`);
  });
});
