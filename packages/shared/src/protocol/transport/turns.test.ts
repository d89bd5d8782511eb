import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { createTurns } from './turns.ts';

/** Messages in the order in which they were sent: through the second channel, or not. */
const sent = fc.array(fc.boolean(), { maxLength: 20 });

describe('message order across channels', () => {
  test('delivers messages from two racing channels in send order', () => {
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

  test('stops waiting for messages lost with the second channel', () => {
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
});
