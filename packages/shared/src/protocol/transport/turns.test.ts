import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { createTurns } from './turns.ts';

/** Messages in the order in which they were sent: through the second channel, or not. */
const sent = fc.array(fc.boolean(), { maxLength: 20 });

test('messages of two channels are delivered in the order in which they were sent, however the channels race', () => {
  fc.assert(
    fc.property(sent, fc.infiniteStream(fc.boolean()), (isSecond, race) => {
      const delivered: number[] = [];
      const turns = createTurns(([piece]) => delivered.push(piece![0]!));
      const first = isSecond.map(
        (second, number) => () =>
          second ? turns.pass() : turns.take(() => delivered.push(number)),
      );
      const second = isSecond.flatMap((isIt, number) =>
        isIt ? [() => turns.arrived([Uint8Array.of(number)])] : [],
      );
      while (first.length + second.length > 0)
        ((race.next().value ? first : second).shift() ?? (() => {}))();
      assert.deepEqual(delivered, [...isSecond.keys()]);
    }),
  );
});

test('what was lost with the second channel is waited for no longer, and what it brought before keeps its turn', () => {
  const delivered: string[] = [];
  const turns = createTurns(([piece]) => delivered.push(String(piece![0])));
  turns.pass();
  turns.take(() => delivered.push('a'));
  turns.arrived([Uint8Array.of(1)]);
  turns.arrived([Uint8Array.of(2)]);
  turns.end();
  assert.deepEqual(delivered, ['1', 'a']);
  turns.pass();
  turns.pass();
  turns.take(() => delivered.push('b'));
  assert.deepEqual(delivered, ['1', 'a', '2', 'b']);
});
