import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Options } from '../options/option-table.ts';
import { type ConfigFile, resolveOptions } from '../options/resolve-options.ts';
import { changedNumerics, changedSources } from './config-file.ts';
import type { Base } from '../options/resolve-options.ts';
import type { PreparedRun } from './plan.ts';

const prepared = {
  plan: { run: { recipe: { name: 'gan', hash: 'r' } } },
  dataset: { sha256: 'd' },
} as PreparedRun;
const baseOf = (file: ConfigFile): Base => ({ path: 'config.json', file });
const optionsOf = (base: Base, typed: Partial<Options> = {}): Options =>
  resolveOptions({ typed, resume: false, step: undefined, config: base.path }, base);
const about = { recipeHash: 'r', datasetSha256: 'd', backend: 'tensorflow', fingerprint: 'a' };
const other = { backend: 'wasm', fingerprint: 'b' };

function warningOf(base: Base, typed: Partial<Options> = {}, numerics = other): string | undefined {
  const origin = { base, resumes: undefined, step: undefined };
  const planned = { ...prepared, origin, options: optionsOf(base, typed) };
  return changedNumerics(planned, numerics, undefined);
}

describe('repeating a run with --config', () => {
  test('warns of different numerics only if the run is otherwise the same', () => {
    const base = baseOf({ seed: 3, about });
    const sentence = (typed: Partial<Options>, numerics = other): string | undefined =>
      warningOf(base, typed, numerics);
    assert.match(
      sentence({})!,
      /last bits .*config\.json: it used --backend tensorflow, and this one uses wasm\.$/,
    );
    assert.match(
      sentence({ steps: 9, runDir: 'x', seed: 3 })!,
      /last bits/,
      'none of these options changes a number',
    );
    assert.equal(sentence({ shards: 2 }), undefined);
    assert.equal(sentence({}, { backend: 'wasm', fingerprint: 'a' }), undefined);
  });

  test('accepts a file that is valid only together with the command line', () => {
    const base = baseOf({ minWorkers: 4, about });
    assert.match(warningOf(base, { workers: 4 })!, /last bits/);
  });

  test('warns of a changed recipe or data, unless the file has no hashes', () => {
    assert.deepEqual(changedSources(baseOf({ about }), prepared), []);
    assert.deepEqual(changedSources(baseOf({}), prepared), []);
    const logged = changedSources(
      baseOf({ about: { ...about, recipeHash: 'x', datasetSha256: 'y' } }),
      prepared,
    );
    assert.deepEqual(
      logged.map((sentence) => /^The (.*) is not/.exec(sentence)?.[1]),
      ['recipe', 'data set'],
    );
    const started = baseOf({ about: { ...about, initialSha256: 'w' } });
    assert.deepEqual(changedSources(started, prepared, 'w'), []);
    for (const other of [undefined, 'v'])
      assert.match(
        changedSources(started, prepared, other)[0]!,
        /^The start \(--init-from\) is not/,
      );
    const old = baseOf({ about: { recipeHash: 'r', datasetSha256: 'd' } });
    assert.equal(warningOf(old), undefined);
  });
});
