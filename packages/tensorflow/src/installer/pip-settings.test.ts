import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { readPipSettings } from './pip-settings.ts';

const indexesOf = (environment: NodeJS.ProcessEnv): string[] =>
  readPipSettings(environment).indexes.map(({ href }) => href);

describe('pip settings', () => {
  test('defaults to PyPI, and to no index with no-index', () => {
    assert.deepEqual(indexesOf({ PIP_CONFIG_FILE: '/dev/null' }), ['https://pypi.org/simple']);
    assert.deepEqual(indexesOf({ PIP_CONFIG_FILE: '/dev/null', PIP_NO_INDEX: 'yes' }), []);
    assert.throws(() => indexesOf({ PIP_INDEX_URL: 'https://' }), /index-url is not a valid URL/);
  });

  test("prefers the environment, then the named file, then the user's file", (t) => {
    const HOME = mkdtempSync(join(tmpdir(), 'lockstep-pip-'));
    t.after(() => rmSync(HOME, { recursive: true }));
    mkdirSync(join(HOME, 'pip'));
    const lines = [
      '\uFEFF[global]',
      '# index-url = http://comment.test',
      'index_url: http://user.test/',
      'extra-index-url =',
      '  http://a.test/',
    ];
    writeFileSync(
      join(HOME, 'pip/pip.ini'),
      [...lines, '\thttp://b.test/', '[search]', 'index-url = http://search.test/'].join('\r\n'),
    );
    const PIP_CONFIG_FILE = join(HOME, 'named.conf');
    writeFileSync(
      PIP_CONFIG_FILE,
      '[global]\n  proxy = proxy.test:3128\n  index-url = http://named.test/\n',
    );
    const extras = ['http://a.test/', 'http://b.test/'];
    assert.deepEqual(indexesOf({ HOME }), ['http://user.test/', ...extras]);
    assert.deepEqual(indexesOf({ HOME, PIP_CONFIG_FILE }), ['http://named.test/', ...extras]);
    assert.deepEqual(indexesOf({ HOME, PIP_CONFIG_FILE, PIP_INDEX_URL: 'http://variable.test/' }), [
      'http://variable.test/',
      ...extras,
    ]);
    assert.equal(readPipSettings({ HOME, PIP_CONFIG_FILE }).proxy, 'proxy.test:3128');
  });
});
