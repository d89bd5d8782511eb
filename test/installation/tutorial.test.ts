/**
 * The commands of the tutorial, taken from its page. They get ports of their own, and where
 * workers are killed, a small batch and another length.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import {
  bins,
  endless,
  eventually,
  filesOf,
  launch,
  needsSignals,
  type Program,
  root,
  stopWith,
  temporaryDirectory,
  within,
} from '../support/harness.ts';

const programs: Readonly<Record<string, readonly string[]>> = {
  node: [],
  coordinator: [bins.coordinator],
  worker: [bins.worker],
};
const ports = '--bind tcp://127.0.0.1:0 --metrics-port 0';
/** Other tests run beside the tutorial's 300 steps. */
const wholeRunMs = 600_000;
const weightsOf = (program: Program): string | undefined =>
  /Weights \(SHA-256\): .*/.exec(program.output())?.[0];

/** Reads the page and its commands, and returns functions that run them in a new directory. */
async function openTutorial(t: TestContext) {
  const page = await readFile(join(root, 'docs/start/tutorial.md'), 'utf8');
  const commands = [...page.matchAll(/^ {4}((?:node|coordinator|worker)\b.*)$/gm)].map(
    (match) => match[1]!,
  );
  const directory = await temporaryDirectory(t);
  const start = (line: string): Program => {
    const [name, ...args] = line
      .split(' ')
      .map((word) => (word.startsWith('examples/') ? join(root, word) : word));
    return launch(t, [process.execPath, ...programs[name!]!, ...args], {}, directory);
  };
  const run = async (line: string, timeoutMs?: number): Promise<Program> => {
    const program = start(line);
    const { code } = await within(program, 'its end', program.exited, timeoutMs);
    assert.equal(code, 0, program.output());
    return program;
  };
  return { page, commands, directory, start, run };
}

describe('tutorial', () => {
  test('the first run prints the documented evaluation and hash', { skip: longOnly }, async (t) => {
    const { page, commands, run } = await openTutorial(t);
    const [data = '', , calm = ''] = commands;
    await run(data);
    const output = (await run(`${calm} ${ports}`, wholeRunMs)).output();
    const shown = page.match(/(?<=^ {4})(Evaluation test|Weights \(SHA-256\)).*/gm) ?? [];
    assert.equal(shown.length, 2);
    for (const line of shown) assert.ok(output.includes(line), `${line} is not in\n${output}`);
  });

  test('gives the same weights twice, and a usable model', { skip: needsSignals }, async (t) => {
    const { commands, directory, start, run } = await openTutorial(t);
    const [
      data = '',
      inspect = '',
      calm = '',
      rough = '',
      worker = '',
      resume = '',
      extend = '',
      predict = '',
      publish = '',
      ...others
    ] = commands;
    assert.deepEqual(others, []);
    const lasting = (line: string, steps: string): string =>
      `${line.replace(/--steps \d+/, steps)} --batch-size 16 ${ports}`;

    await run(data);
    assert.match(
      (await run(inspect)).output(),
      /Classes: 3, from the folders: circle, square, triangle/,
    );

    // The rough run comes first: where it is stopped decides how long both runs are.
    const coordinator = start(lasting(rough, endless.join(' ')));
    const endpoint = await eventually(
      coordinator,
      'its address',
      async () => /Listening at (\S+)\. /.exec(coordinator.output())?.[1],
    );
    const workers = [0, 1].map(() => start(`${worker} --connect ${endpoint}`));
    const stepsDone = async (): Promise<number> =>
      (
        await filesOf(join(directory, 'runs/rough'))
          .losses()
          .catch(() => [])
      ).length;
    await eventually(coordinator, 'a step', async () => (await stepsDone()) > 0);
    workers[0]!.child.kill('SIGKILL');
    await eventually(coordinator, 'the loss of a worker', async () =>
      / WARN Worker /.test(coordinator.output()),
    );
    const before = await stepsDone();
    await eventually(coordinator, 'steps without it', async () => (await stepsDone()) > before);
    await stopWith(coordinator, 'SIGINT', 0);
    assert.equal((await within(workers[1]!, 'its end', workers[1]!.exited)).code, 0);

    const steps = `--steps ${(await stepsDone()) + 5}`;
    const resumed = await run(lasting(resume, steps));
    assert.notEqual(weightsOf(resumed), undefined);
    await run(`${lasting(calm, '--steps 2')} --workers 1`);
    assert.equal(weightsOf(resumed), weightsOf(await run(`${lasting(extend, steps)} --workers 1`)));

    assert.match((await run(predict)).output(), /0\.png,(circle|square|triangle),[01]/);
    await run(publish);
    assert.match(await readFile(join(directory, 'runs/page/index.html'), 'utf8'), /<title>/);
  });
});
