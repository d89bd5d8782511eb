import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { range } from '../graph/shape.ts';
import type { Address } from '../ir/plan.ts';
import { queuesOf, writeDispatch } from './dispatch.ts';

/** Each routine and kernel has the position of its name. */
const names = ['enter', 'leave', 'wait', 'take', 'resume', 'signal', 'whole', 'part'];
const control = { enter: 0, leave: 1, wait: 2, take: 3, resume: 4, signal: 5 };
const call = (name: string): Address[] => [{ region: 'code', bytes: names.indexOf(name) }];

/** The routines that each thread calls, with the numbers among their arguments. */
function listsOf(ops: Address[][][][]) {
  const { table, starts } = writeDispatch(ops, control);
  return starts.map((start, thread) =>
    table
      .slice(start / 8, (starts[thread + 1] ?? Infinity) / 8)
      .flatMap(({ region, bytes }) =>
        region === 'code' ? names[bytes]! : region === 'number' ? `${bytes}` : [],
      )
      .join(' '),
  );
}

describe('dispatch', () => {
  it('needs no barrier for one thread', () => {
    assert.deepEqual(listsOf([[[call('whole')]], [[call('whole')]]]), ['whole whole leave']);
  });

  it('has the first thread open an op, and wait until all of its parts are done', () => {
    const inParts = [[call('part'), call('part')], [call('part')]];
    assert.deepEqual(listsOf([inParts, [[call('whole')]], inParts]), [
      'signal take 2 take 1 wait 4 whole signal take 2 take 1 wait 8 leave',
      'wait 1 take 1 take 2 wait 5 take 1 take 2 leave',
    ]);
  });

  it('has the first of 16 threads try every queue, and each other one five', () => {
    assert.deepEqual(queuesOf(0, 16), range(16));
    assert.deepEqual(queuesOf(13, 16), [13, 14, 15, 1, 5]);
  });
});
