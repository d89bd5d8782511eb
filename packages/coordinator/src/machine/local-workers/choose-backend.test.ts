import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { chooseBackend } from './backend-check.ts';

const works =
  (...names: string[]) =>
  (backend: string) =>
    Promise.resolve(names.includes(backend) ? undefined : 'It is not installed.');
const silent = (sentence: string): void => assert.fail(sentence);
const auto = { backend: 'auto', spawn: true } as const;

describe('backend choice for local workers', () => {
  test("auto prefers the checkpoint's backend, then a working one from the config file", async () => {
    assert.equal(
      await chooseBackend(auto, { checkpoint: 'wasm', config: 'tensorflow' }, silent, works()),
      'wasm',
    );
    assert.equal(
      await chooseBackend(
        auto,
        { checkpoint: undefined, config: 'tensorflow' },
        silent,
        works('tensorflow'),
      ),
      'tensorflow',
    );
    assert.equal(
      await chooseBackend(auto, { checkpoint: undefined, config: undefined }, silent, works()),
      'auto',
    );
    const logged: string[] = [];
    assert.equal(
      await chooseBackend(
        auto,
        { checkpoint: undefined, config: 'cuda' },
        (text) => logged.push(text),
        works('wasm'),
      ),
      'auto',
    );
    assert.deepEqual(logged, [
      'The run was started with --backend cuda, which does not work here, so another one is chosen: It is not installed.',
    ]);
    assert.equal(
      await chooseBackend(
        auto,
        { checkpoint: undefined, config: 'abacus' },
        silent,
        works('abacus'),
      ),
      'auto',
    );
  });

  test('starts no process to check wasm', async () => {
    const known = { checkpoint: undefined, config: 'wasm' };
    assert.equal(await chooseBackend(auto, known, silent, (name) => assert.fail(name)), 'wasm');
  });

  test('keeps an explicit backend, and chooses nothing without local workers', async () => {
    const known = { checkpoint: 'wasm', config: 'wasm' };
    assert.equal(
      await chooseBackend({ backend: 'tensorflow', spawn: true }, known, silent, works()),
      'tensorflow',
    );
    assert.equal(
      await chooseBackend({ backend: 'auto', spawn: false }, known, silent, works()),
      'auto',
    );
  });
});
