import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, test } from 'node:test';
import { posixWord, powershellWord } from './shell-word.ts';

const words = [
  'a b',
  "it's",
  '$HOME',
  '*',
  'tokens=the text',
  '=ls',
  'a,b',
  '@x',
  'a;b&c',
  'José’s `$x',
  'C:\\Users\\José M\\runs',
  '(1)',
];

const shells = [
  ['sh', ['-c'], posixWord, ''],
  ['zsh', ['-f', '-c'], posixWord, ''],
  ['pwsh', ['-NoProfile', '-Command'], powershellWord, '& '],
] as const;

describe('shell quoting', () => {
  test('leaves a plain argument unquoted', () => {
    assert.equal(posixWord('runs/a-1.txt'), 'runs/a-1.txt');
    assert.equal(powershellWord('C:\\runs\\a-1.txt'), 'C:\\runs\\a-1.txt');
  });

  for (const [shell, flags, quote, call] of shells) {
    test(`quoted arguments pass through ${shell} unchanged`, (t) => {
      const command = [process.execPath, '-p', 'encodeURI(process.argv.slice(1).join())', ...words]
        .map(quote)
        .join(' ');
      const { error, stdout } = spawnSync(shell, [...flags, call + command], { encoding: 'utf8' });
      if (error !== undefined) return t.skip(`needs ${shell}`);
      assert.equal(decodeURI(stdout.trim()), words.join());
    });
  }
});
