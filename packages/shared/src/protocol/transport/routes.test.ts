import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createRoutes, nameFrame } from './routes.ts';

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const first = bytes('\0one');
const second = bytes('\0two');
const message = [bytes('\x85header'), bytes('flat')];
const from = (name: string, connection = 1) => [nameFrame(name, connection), ...message];

describe('client routes', () => {
  test('receives, replies and reports disconnects by client name', () => {
    const routes = createRoutes();
    assert.deepEqual(routes.from(first, from('a')), { peer: 'a', pieces: message });
    assert.deepEqual(routes.to('a'), first);
    assert.deepEqual(routes.peers(), ['a']);
    assert.equal(routes.end(first), 'a');
    assert.deepEqual(routes.peers(), []);
    assert.equal(routes.end(first), undefined);
  });

  test("ignores a client's old connection after it reconnects", () => {
    const routes = createRoutes();
    routes.from(first, from('a'));
    // Sent while there was no connection.
    assert.deepEqual(routes.from(second, from('a')), { peer: 'a', pieces: message });
    assert.equal(routes.from(first, from('a')), undefined);
    assert.deepEqual(routes.from(second, from('a', 2)), { peer: 'a', pieces: message });
    assert.equal(routes.from(first, from('a')), undefined);
    assert.equal(routes.end(first), undefined);
    assert.deepEqual(routes.to('a'), second);
    assert.equal(routes.end(second), 'a');
  });

  test('prefers the newer of two connections, in any arrival order', () => {
    const routes = createRoutes();
    assert.deepEqual(routes.from(second, from('a', 2)), { peer: 'a', pieces: message });
    assert.equal(routes.from(first, from('a', 1)), undefined);
    assert.equal(routes.end(first), undefined);
    assert.deepEqual(routes.to('a'), second);
  });

  test('identifies an unnamed client by routing ID, and never renames a client', () => {
    const routes = createRoutes();
    assert.deepEqual(routes.from(first, message), { peer: '\0one', pieces: message });
    assert.deepEqual(routes.to('\0one'), first);
    assert.deepEqual(routes.from(first, from('a')), { peer: '\0one', pieces: from('a') });
    routes.from(second, from('a'));
    assert.deepEqual(routes.from(second, from('b')), { peer: 'a', pieces: from('b') });
    for (const pieces of [[], [bytes('a')], [bytes(`${'a'.repeat(65)} 1`), ...message]])
      assert.deepEqual(createRoutes().from(first, pieces), { peer: '\0one', pieces });
  });

  test('refuses to send an invalid client name', () => {
    for (const name of ['', 'a'.repeat(65), 'a\0', 'ä'])
      assert.throws(() => nameFrame(name, 1), /must have 1 to 64 printable/);
  });
});
