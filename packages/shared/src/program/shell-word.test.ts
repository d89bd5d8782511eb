import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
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

test('a plain word of a command stays as it is', () => {
  assert.equal(posixWord('runs/a-1.txt'), 'runs/a-1.txt');
  assert.equal(powershellWord('C:\\runs\\a-1.txt'), 'C:\\runs\\a-1.txt');
});

const shells = [
  ['sh', ['-c'], posixWord, ''],
  ['zsh', ['-f', '-c'], posixWord, ''],
  ['pwsh', ['-NoProfile', '-Command'], powershellWord, '& '],
] as const;

for (const [shell, flags, quote, call] of shells) {
  test(`a program gets each quoted word whole from ${shell}`, (t) => {
    const command = [process.execPath, '-p', 'encodeURI(process.argv.slice(1).join())', ...words]
      .map(quote)
      .join(' ');
    const { error, stdout } = spawnSync(shell, [...flags, call + command], { encoding: 'utf8' });
    if (error !== undefined) return t.skip(`needs ${shell}`);
    assert.equal(decodeURI(stdout.trim()), words.join());
  });
}
