/**
 * Nothing that is given is ignored: in each form, each option of both programs takes effect, or is
 * named in a refusal or a warning.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, test } from 'node:test';
import { flagOf, type OptionSpec, type OptionTable, parseCommandLine } from '@lockstep/shared';
import { parseCommandLine as parseCoordinator } from '../../packages/coordinator/src/options/command-line.ts';
import { optionTable, sourceTable } from '../../packages/coordinator/src/options/option-table.ts';
import {
  optionsWithoutEffect,
  resolveOptions,
} from '../../packages/coordinator/src/options/resolve-options.ts';
import { findOrigin } from '../../packages/coordinator/src/planning/origin.ts';
import { unreadOptions } from '../../packages/shared/src/program/unread-options.ts';
import { optionTable as workerTable } from '../../packages/worker/src/options/option-table.ts';
import { resolveOptions as resolveWorker } from '../../packages/worker/src/options/resolve-options.ts';
import { temporaryDirectory } from '../support/harness.ts';

const tables: Readonly<Record<string, OptionTable>> = {
  coordinator: { ...sourceTable, ...optionTable },
  worker: workerTable,
};
const numbers = [2, 3, 0.01, 0.02];
const texts = [
  '2',
  '3',
  'a',
  'b',
  'a=b',
  'a=c',
  'a=number',
  'a=category',
  '.',
  ',',
  'a:min',
  'a:max',
  'pinsCudnnEngine',
  'sumsShardsOnGpu',
  'cp1250',
  'cp1251',
];
const places = ['ipc://a', 'ipc://b', 'https://a/', 'https://b/', 's3://a', 's3://b'];

/** Two values that an option takes, other than its default as far as it has so many. */
function valuesOf(name: string, { check, default: defaultValue }: OptionSpec): [unknown, unknown] {
  const choices = check.placeholder?.split('|') ?? [];
  const all =
    check.type === 'list'
      ? [['a=1'], ['b=2']]
      : [true, false, ...numbers, ...texts, ...places, ...choices, [2, 3], [4, 5]];
  const fitting = all.filter((value) => {
    try {
      return isDeepStrictEqual(check(name, value), value);
    } catch {
      return false;
    }
  });
  assert.ok(fitting.length >= 2, `This test needs two values for ${flagOf(name)}.`);
  const [first, second] = fitting.toSorted(
    (a, b) => Number(a === defaultValue) - Number(b === defaultValue),
  );
  return [first, second];
}

describe('option sources', () => {
  for (const [program, table] of Object.entries(tables)) {
    const usage = { name: program, purpose: '', examples: [] };

    test(`every ${program} option is read in each command line form`, async () => {
      for (const [name, spec] of Object.entries(table)) {
        const flag = flagOf(name);
        const [first, second] = valuesOf(name, spec);
        const one = `${flag}=${String(first)}`;
        const other = `${flag}=${String(second)}`;
        const read = async (...argv: string[]): Promise<[unknown, string[]]> => {
          const warnings: string[] = [];
          const parsed = await parseCommandLine(argv, { [name]: spec }, usage, (each) =>
            warnings.push(each),
          );
          return [spec.check(flag, parsed[name]), warnings];
        };
        const refusal = { code: 'usage', message: new RegExp(flag) };
        assert.deepEqual(await read(one), [first, []]);
        await assert.rejects(read('--', one), refusal);
        const [value, warnings] = await read(flag, String(first), other);
        if (spec.check.type === 'list')
          assert.deepEqual([value, warnings], [[first, second].flat(), []]);
        else
          assert.deepEqual(
            [value, warnings],
            [
              second,
              [
                `${flag} is given more than once: '${String(second)}' is used, and not '${String(first)}'.`,
              ],
            ],
          );
        if (spec.check.type !== 'boolean') continue;
        assert.deepEqual(await read(`${flag}=True`, flag), [true, []]);
        await assert.rejects(read(`${flag}=runs/mine`), refusal);
      }
    });

    test(`a ${program} option in the environment gets a warning that it is not read`, () => {
      for (const name of Object.keys(table)) {
        const stem = flagOf(name).slice(2).replaceAll('-', '_');
        const isOfNpm = ['audit', 'include', 'key'].includes(name);
        for (const variable of [
          `LOCKSTEP_${stem.toUpperCase()}`,
          ...(isOfNpm ? [] : [`npm_config_${stem}`]),
        ]) {
          assert.match(
            unreadOptions([], table, { [variable]: '1' }).join(),
            new RegExp(`${flagOf(name)}[ .]`),
          );
          // A script may pass the variable on as the flag.
          assert.deepEqual(unreadOptions([`${flagOf(name)}=1`], table, { [variable]: '1' }), []);
        }
      }
    });
  }

  test('every coordinator option is read from a config file', async () => {
    const commandLine = await parseCoordinator([]);
    const resolved = (file: Record<string, unknown>): Record<string, unknown> =>
      resolveOptions(commandLine, { path: 'options.json', file });
    for (const [name, spec] of Object.entries(tables['coordinator']!)) {
      const [value] = valuesOf(name, spec);
      assert.throws(() => resolved({ [name]: {} }), {
        code: 'config-invalid',
        message: new RegExp(`'${name}'`),
      });
      let outcome: unknown;
      try {
        outcome = resolved({ [name]: value })[name];
      } catch (error) {
        assert.match((error as Error).message, new RegExp(`${flagOf(name)}|'${name}'`));
        continue;
      }
      assert.deepEqual(outcome, value, name);
    }
    assert.throws(() => resolved({ steps: 2, epochs: 2 }), /'steps' contradicts 'epochs'/);
  });

  test('a duplicate key in a config file is reported', async (t) => {
    const path = join(await temporaryDirectory(t), 'options.json');
    await writeFile(
      path,
      '{ "seed": 1, "target": "keep\\": {", "about": { "keep": 1 }, "keep": 2, "seed" : 3 }',
    );
    const { warnings } = await findOrigin(await parseCoordinator(['--config', path]));
    assert.deepEqual(warnings, [`${path} has 'seed' more than once: the last one counts.`]);
  });

  test('an overridden option, or one missing its prerequisite, is reported', async () => {
    const commandLine = await parseCoordinator(
      '--set a=1 b=1 --set a=2 --mesh-port 5600'.split(' '),
    );
    const base = { path: 'options.json', file: { backend: 'wasm' } };
    const warnings = [
      ...commandLine.warnings!,
      ...optionsWithoutEffect(commandLine, base, resolveOptions(commandLine, base)),
    ];
    for (const line of ['--hold-out 0.1', '--data a --run-config b --fields c=d'])
      await resolveWorker(line.split(' '), (each) => warnings.push(each));
    assert.deepEqual(warnings, [
      "--set a is given more than once: '2' is used, and not '1'.",
      '--backend has no effect without --spawn: give it to each worker.',
      '--mesh-port has no effect without --spawn: give it to each worker.',
      '--hold-out has no effect without --data.',
      '--fields has no effect beside --run-config.',
    ]);
  });
});
