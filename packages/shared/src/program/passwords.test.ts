import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { LockstepError } from './errors.ts';
import { createLogger, plainLogger } from './logger.ts';
import { filePath } from './option-table.ts';
import { parseUrl, withoutPassword, withoutPasswords } from './passwords.ts';
import { stackOf } from './stack.ts';
import { msg, option } from './user-message.ts';

test('the login of a URL is hidden, however it is written', () => {
  for (const login of ['a:b', 'token', ':b', 'a:b/c#d', 'a:b@c', 'a@b.org:c/d', 'a:12', 'a:12-b'])
    assert.equal(withoutPasswords(`at https://${login}@host/x.`), 'at https://***@host/x.', login);
  assert.equal(withoutPasswords('s3://KEY:a/b+c@bucket/run'), 's3://***@bucket/run');
});

test('a password may look like a port and a path, or have a quote or a space', () => {
  for (const login of ['a:123/x', 'a:1#x', 'a:b"c', 'a:12"c'])
    assert.equal(withoutPasswords(`at https://${login}@host/x.`), 'at https://***@host/x.', login);
  assert.equal(withoutPassword('https://a:b c",d@host/x'), 'https://***@host/x');
  assert.equal(withoutPassword('my photos/a:b@c'), 'my photos/a:b@c');
  for (const login of ['a:123/x', 'a:/x', 'a:1?x', 'a:b/c'])
    assert.equal(parseUrl(`https://${login}@host`), undefined, login);
  for (const address of ['https://a:b c@host', 'https://host:1/@a', 'https://host:1/a/feed@b'])
    assert.equal(parseUrl(address)?.hostname, 'host', address);
});

test('a password with spaces that the process was given is hidden in sentences and JSON', (t) => {
  t.after(() => delete process.env['LOCKSTEP_TEST_ADDRESS']);
  const sentence = (login: string): string =>
    `Via https://${login}@host, the hub has no hf:a/b@main.`;
  const json = (login: string): string => JSON.stringify([`https://${login}@host`, 'a@b']);
  for (const start of ['', 'b', '12', '12/b', 'b@c', 'b/c#?', 'b",', 'bü'])
    for (const end of [' c', '\tc', ' c d e f g h', ' c/d', ' @c', ' c:d', ' ']) {
      const login = `a.b:${start}${end}`;
      process.env['LOCKSTEP_TEST_ADDRESS'] = `https://${login}@host/x`;
      for (const text of [sentence, json]) assert.equal(withoutPasswords(text(login)), text('***'));
    }
  process.argv.push('--set=bases=https://a.org/x,s3://d:e f@host');
  t.after(() => process.argv.pop());
  assert.equal(withoutPasswords("Not 's3://d:e f@host'."), "Not 's3://***@host'.");
});

test('an error keeps its cause, unless that shows a password', () => {
  const plain = new Error('no such file');
  plain.cause = plain;
  assert.equal(new LockstepError('usage', 'No.', { cause: plain }).cause, plain);
  const invalid = Object.assign(new Error('Invalid URL'), { input: 'https://ada:secret@' });
  const cause = new Error('fetch failed', { cause: invalid });
  assert.doesNotMatch(inspect(new LockstepError('usage', 'No.', { cause })), /secret/);
});

test('other text with an @ stays as it is', () => {
  for (const text of [
    'hf:a/b@main',
    'http://host:8080/@scope/name',
    'http://[::1]:80/a@b',
    'file:///C:/node_modules/@lockstep/a.js:1:2',
    'ipc://@name',
    'a:b@c',
    'The hub at https://hub.corp:8443 answered 403 for org/model@main.',
    'worker --connect tcp://$HOST:$PORT --name ada@home',
    'http://127.0.0.1:80/a@b',
    'See https://example.org: write to ada@example.org',
    '{"bind":"tcp://*:*","initFrom":"hf:a/b@main"}',
  ])
    assert.equal(withoutPasswords(text), text);
});

test('errors, logs and stacks have no password, and no path takes one', () => {
  const url = 'https://ada:secret@host/x';
  const error = new LockstepError('usage', msg`Give ${option({ data: url })}.`);
  const texts = [inspect(error), error.structured.print(), stackOf(new Error(url)), stackOf(url)];
  const write = (line: string): number => texts.push(line);
  createLogger({ level: 'info', destination: { write } }).warn(url, { url });
  plainLogger(write).warn(url);
  assert.deepEqual(
    texts.map((text) => [text.includes('https://***@host/x'), text.includes('secret')]),
    Array.from({ length: 6 }, () => [true, false]),
  );
  assert.throws(() => filePath('--data', url), {
    code: 'usage',
    message: /^--data takes a path, not the URL https:\/\/\*\*\*@host\/x\./,
  });
});
