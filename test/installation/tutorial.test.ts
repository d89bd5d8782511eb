/** The commands of the tutorial, taken from its page. They get ports of their own. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import {
  bins,
  launch,
  type Program,
  root,
  temporaryDirectory,
  within,
} from '../support/harness.ts';

const programs: Readonly<Record<string, readonly string[]>> = {
  node: [],
  coordinator: [bins.coordinator],
};
const ports = '--bind tcp://127.0.0.1:0 --metrics-port 0';
/** Other tests run beside the tutorial's 300 steps. */
const wholeRunMs = 600_000;

/** Reads the page and its commands, and returns a function that runs them in a new directory. */
async function openTutorial(t: TestContext) {
  const page = await readFile(join(root, 'docs/start/tutorial.md'), 'utf8');
  const commands = [...page.matchAll(/^ {4}((?:node|coordinator)\b.*)$/gm)].map(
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
  return { page, commands, directory, run };
}

describe('tutorial', () => {
  test('the first run prints the documented evaluation and hash', { skip: longOnly }, async (t) => {
    const { page, commands, run } = await openTutorial(t);
    const [data = '', , train = ''] = commands;
    await run(data);
    const output = (await run(`${train} ${ports}`, wholeRunMs)).output();
    const shown = page.match(/(?<=^ {4})(Evaluation test|Weights \(SHA-256\)).*/gm) ?? [];
    assert.equal(shown.length, 2);
    for (const line of shown) assert.ok(output.includes(line), `${line} is not in\n${output}`);
  });

  test('trains a model that predicts, and exports its page', async (t) => {
    const { commands, directory, run } = await openTutorial(t);
    const [data = '', inspect = '', train = '', predict = '', publish = '', ...others] = commands;
    assert.deepEqual(others, []);

    await run(data);
    assert.match(
      (await run(inspect)).output(),
      /Classes: 3, from the folders: circle, square, triangle/,
    );
    await run(`${train.replace(/--steps \d+/, '--steps 2')} --batch-size 16 --workers 1 ${ports}`);
    assert.match((await run(predict)).output(), /0\.png,(circle|square|triangle),[01]/);
    await run(publish);
    assert.match(await readFile(join(directory, 'runs/page/index.html'), 'utf8'), /<title>/);
  });
});
