import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Command, runCommand } from './run-command.ts';

const got: unknown[] = [];
const commandNamed =
  (name: string): Command =>
  async (argv) => {
    got.push([name, argv]);
    return 7;
  };
const commands = {
  train: commandNamed('train'),
  plan: commandNamed('plan'),
  fail: () => Promise.reject(new RangeError('its own')),
};
const table = { program: 'program', commands, defaultCommand: 'train' } as const;

describe('command dispatch', () => {
  test('picks the command by the first argument, or else the default', async () => {
    for (const [argv, ...expected] of [
      [[], 'train', []],
      [['--spawn'], 'train', ['--spawn']],
      [['--recipe', 'plan'], 'train', ['--recipe', 'plan']],
      [['train', '--spawn'], 'train', ['--spawn']],
      [['plan', '--run-dir', '007', '--help'], 'plan', ['--run-dir', '007', '--help']],
    ] as const) {
      assert.equal(await runCommand(table, argv), 7);
      assert.deepEqual(got.splice(0), [expected]);
    }
  });

  test('rejects an unknown command and lists all commands', async () => {
    for (const word of ['foo', 'toString', 'help', '$0', '1e3', '']) {
      await assert.rejects(runCommand(table, [word]), {
        code: 'usage',
        message: `There is no command '${word}'. Commands are train, plan, fail. See program --help.`,
      });
    }
    assert.deepEqual(got, []);
  });

  test("propagates a command's error unchanged", async () => {
    await assert.rejects(runCommand(table, ['fail']), new RangeError('its own'));
  });
});
