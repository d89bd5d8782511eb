import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { EventStream } from './event-stream.ts';
import { handleEvents } from './run-events.ts';

describe('EventStream', () => {
  test('delivers a derived event before the event that caused it', () => {
    const stream = new EventStream();
    const seen: string[] = [];
    const derive = handleEvents({
      announce: () => stream.emit({ do: 'exchange-bytes', bytes: 1 }),
    });
    stream.subscribe([{ onEvent: derive }, {}, { onEvent: (event) => seen.push(event.do) }]);
    stream.emit({ do: 'announce' });
    assert.deepEqual(seen, ['exchange-bytes', 'announce']);
  });

  test('closes each callback once, after the last events of earlier ones', async () => {
    const stream = new EventStream();
    const seen: string[] = [];
    stream.subscribe([
      { onClose: () => Promise.resolve().then(() => stream.emit({ do: 'announce' })) },
      { onEvent: (event) => seen.push(event.do), onClose: () => void seen.push('closed') },
    ]);
    await stream.close();
    await stream.close();
    assert.deepEqual(seen, ['announce', 'closed']);
  });
});
