/**
 * The examples of every --help, taken from its text. Those of `coordinator` and `worker` that join
 * two machines run together here, on the loopback address. For the others, whose data and models
 * have tests of their own, the flags are checked.
 */
import assert from 'node:assert/strict';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { commandPurposes } from '../../packages/coordinator/src/options/commands.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { resolveOptions as resolveWorkerOptions } from '../../packages/worker/src/options/resolve-options.ts';
import {
  bins,
  eventually,
  launch,
  type Program,
  refusal,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';

type Name = 'coordinator' | 'worker';

/** Returns the options that the help of a command explains, and the lines of its examples. */
async function readHelp(t: TestContext, name: Name, ...command: string[]) {
  const { output } = await refusal(t, name, [...command, '--help', 'all']);
  const [options = '', rest = ''] = output.split('\nExamples:\n');
  const examples: string[] = rest.match(/(?<=^ {2})[^#\s].*/gm) ?? [];
  assert.ok(examples.length > 0, output);
  // A command that was wrapped cannot be copied.
  for (const line of examples) assert.ok(line.startsWith(name), output);
  return { options, examples };
}

const argumentsOf = (line: string): string[] => line.split(' ').slice(1);

describe('examples of --help', { concurrency: 2 }, () => {
  for (const command of Object.keys(commandPurposes))
    test(`those of coordinator ${command} have only its own flags`, async (t) => {
      const { options, examples } = await readHelp(t, 'coordinator', command);
      for (const flag of examples.join(' ').match(/--[a-z-]+/g) ?? [])
        assert.match(options, new RegExp(`^ {2}${flag} `, 'm'));
    });

  test('those of training resolve, and start workers unless they wait for others', async (t) => {
    const { examples } = await readHelp(t, 'coordinator');
    for (const line of examples.filter((each) => each.startsWith('coordinator --'))) {
      const options = resolveOptions(await parseCommandLine(argumentsOf(line)), undefined);
      assert.ok(options.spawn || options.keys !== undefined, line);
    }
    for (const line of (await readHelp(t, 'worker')).examples)
      await resolveWorkerOptions(argumentsOf(line), (warning) => assert.fail(warning));
  });

  test("the workers of another machine join the example's coordinator", async (t) => {
    const directory = await temporaryDirectory(t);
    const start = (line: string, ...more: string[]): Program => {
      const program = bins[line.split(' ')[0] as Name];
      return launch(t, [process.execPath, program, ...argumentsOf(line), ...more], {}, directory);
    };
    const { examples } = await readHelp(t, 'coordinator');
    const index = examples.findIndex((line) => line.includes('--keys'));
    const keys = start(examples[index - 1]!);
    assert.equal((await within(keys, 'its end', keys.exited)).code, 0);
    await copyFile(join(directory, 'keys/worker.key'), join(directory, 'worker.key'));

    const recipe = ['--recipe', tinyRecipe];
    const onLoopback = examples[index]!.replace('0.0.0.0:5555', '127.0.0.1:0');
    const run = start(onLoopback, ...recipe, '--metrics-port', '0');
    const endpoint = await eventually(
      run,
      'its address',
      () => /Listening at (\S+)\. /.exec(run.output())?.[1],
    );
    const remote = (await readHelp(t, 'worker')).examples.filter((line) => line.includes('tcp:'));
    assert.ok(remote.length > 0);
    for (const line of remote)
      start(line.replace(/tcp:\S+/, endpoint).replace(/ --gpu \d/, ''), ...recipe);
    const countJoined = (): number => run.output().match(/Worker \S+ joined/g)?.length ?? 0;
    await eventually(run, 'all workers', () => countJoined() === remote.length);
  });
});
