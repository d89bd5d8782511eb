import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createWorkerLabels, labelGraceMs, maximumLabels, overflow } from './worker-labels.ts';

const named = (name: string) => ({ name, host: 'host' });
const unnamed = (pid: number) => ({ name: `host-${pid}-0123ab`, host: 'host' });

describe('worker labels in metrics', () => {
  test('a named worker keeps its name as label across restarts', () => {
    const labels = createWorkerLabels();
    assert.equal(labels.join(named('local-0')), 'local-0');
    labels.leave('local-0', 0);
    assert.equal(labels.join(named('local-0')), 'local-0');
    assert.deepEqual(labels.expire(10 * labelGraceMs), [], 'it is back');
    assert.equal(labels.of('local-0'), 'local-0');
  });

  test('a label expires a grace period after its worker leaves', () => {
    const labels = createWorkerLabels();
    labels.join(named('a'));
    labels.join(named('b'));
    labels.leave('a', 1000);
    assert.deepEqual(labels.expire(1000 + labelGraceMs - 1), []);
    assert.equal(labels.of('a'), 'a');
    assert.deepEqual(labels.expire(1000 + labelGraceMs), ['a']);
    assert.equal(labels.of('a'), overflow);
    assert.equal(labels.of('b'), 'b');
  });

  test('unnamed workers get slot labels, which restarted workers reuse', () => {
    const labels = createWorkerLabels();
    assert.deepEqual(
      [1, 2, 3].map((pid) => labels.join(unnamed(pid))),
      ['slot-0', 'slot-1', 'slot-2'],
    );
    labels.leave('host-2-0123ab', 0);
    assert.equal(labels.join(unnamed(4)), 'slot-1');
    assert.deepEqual(labels.expire(labelGraceMs), []);
    for (let pid = 1000; pid < 3000; pid += 1) {
      assert.equal(labels.join(unnamed(pid)), 'slot-3');
      labels.leave(`host-${pid}-0123ab`, 0);
    }
    assert.equal(labels.of('host-1-0123ab'), 'slot-0');
    assert.equal(labels.of('host-2-0123ab'), overflow, 'its slot is of another worker now');
  });

  test("a slot label never collides with a worker's name", () => {
    const labels = createWorkerLabels();
    labels.join(named('slot-0'));
    labels.leave('slot-0', 0);
    assert.equal(labels.join(unnamed(1)), 'slot-1');
  });

  test('workers beyond the label limit share one overflow label', () => {
    const labels = createWorkerLabels();
    const assigned = Array.from({ length: 1000 }, (_, index) => labels.join(named(`w${index}`)));
    assert.equal(new Set(assigned).size, maximumLabels + 1);
    assert.equal(assigned.at(-1), overflow);
    labels.leave('w999', 0);
    labels.leave('w0', 0);
    assert.deepEqual(labels.expire(labelGraceMs), ['w0']);
    assert.equal(labels.join(named('late')), 'late');
  });
});
