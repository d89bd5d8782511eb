/**
 * The commands and log lines of "A GAN on four GPUs", taken from its page, and run as it says
 * without GPUs. They get ports of their own. The long form trains the whole run, and compares the
 * lines with their numbers. The short form evaluates and saves sooner, and stops after the resume.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPage } from '../repository/markdown.ts';
import { isLong } from '../support/form.ts';
import {
  bins,
  eventually,
  launch,
  needsSignals,
  type Program,
  stopWith,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { freePort } from '../support/processes.ts';

const timeoutMs = 1_200_000;
const sooner = isLong ? '' : ' --checkpoint-every 10 --evaluate-every 10 --quality-images 64';

const shown = readPage('docs/start/four-gpus.md').match(/(?<=^ {4}).+/gm)!;
/** Log lines begin with a capital, and commands do not. */
const logLines = shown.filter((line) => /^[A-Z]/.test(line));
const commands = shown.filter((line) => /^(coordinator|worker) /.test(line));

/** A line of the page as a pattern, in which NAME stands for any name. */
function patternOf(line: string): RegExp {
  const escaped = line.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&').replace('NAME', '\\S+');
  const isExact = isLong || !/^(Evaluation|Saved)/.test(line);
  return new RegExp(isExact ? escaped : escaped.replace(/\d+(\\\.\d+)?/g, '[\\d.]+'));
}

test('four-gpus.md begins with the commands of the README', () => {
  const [, section = ''] = readPage('README.md').split('## On four GPUs');
  const inReadme = section.split('\n## ')[0]!.match(/(?<=^ {4}).+/gm)!;
  assert.deepEqual(shown.slice(0, inReadme.length + 1), ['npm ci', ...inReadme]);
});

test(
  'four-gpus.md trains through both kills, and logs what it shows',
  { skip: needsSignals },
  async (t) => {
    const directory = await temporaryDirectory(t);
    const endpoint = `tcp://127.0.0.1:${await freePort()}`;
    const ports = `--bind ${endpoint} --metrics-port 0`;
    const start = (line: string): Program => {
      const [name, ...args] = line.replace(/ --gpu \d/, '').split(' ');
      const program = bins[name as 'coordinator' | 'worker'];
      return launch(t, [process.execPath, program, ...args], {}, directory);
    };
    const logs = (program: Program, pattern: RegExp) =>
      eventually(program, String(pattern), () => pattern.test(program.output()), timeoutMs);
    const succeeds = async (program: Program): Promise<void> => {
      const { code } = await within(program, 'its end', program.exited, timeoutMs);
      assert.equal(code, 0, program.output());
    };
    const [train = '', ...others] = commands;
    const workerLines = others.slice(0, 4);
    const [resume = '', sample = '', ...unknown] = others.slice(4);
    assert.deepEqual(unknown, []);
    const patterns = logLines.map(patternOf);
    const weights = patterns.pop()!;
    const afterKill = patterns.splice(-2);

    const crashing = start(`${train} ${ports}${sooner}`);
    const startWorker = (line: string): Program => start(`${line} --connect ${endpoint}`);
    const workers = workerLines.map(startWorker);
    for (const pattern of patterns) await logs(crashing, pattern);

    workers.pop()!.child.kill('SIGKILL');
    for (const pattern of afterKill) await logs(crashing, pattern);
    workers.push(startWorker(workerLines.at(-1)!));
    await logs(crashing, /No step was lost[^]*Worker \S+ joined/);

    crashing.child.kill('SIGKILL');
    await crashing.exited;
    const resumed = start(`${resume} ${ports}`);
    await logs(resumed, /Resuming after step [1-9][^]*Training with 4 workers/);
    if (isLong) {
      await succeeds(resumed);
      assert.match(resumed.output(), weights);
    } else await stopWith(resumed, 'SIGINT', 0);
    await Promise.all(workers.map(succeeds));

    const sampling = start(sample);
    await succeeds(sampling);
    const [folder] = /runs\S+samples\S+\w/.exec(sampling.output())!;
    const files = await readdir(join(directory, folder));
    assert.equal(files.filter((name) => /\d\.png$/.test(name)).length, 64, sampling.output());
  },
);
