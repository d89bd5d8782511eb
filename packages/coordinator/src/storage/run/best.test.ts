import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { createBest } from './best.ts';

const line = (step: number, metrics: Record<string, number>, evaluation = 'test') => ({
  step,
  evaluation,
  split: 'test',
  samples: 9,
  metrics,
});

function judged(metric: string, values: readonly number[], patience?: number, name = 'accuracy') {
  const logged: string[] = [];
  const options = {
    metric,
    patience,
    totalSteps: 99,
    lastEvaluation: 'test',
    log: plainLogger((sentence) => logged.push(sentence)),
  };
  const lines = values.map((value, index) => line(index + 1, { [name]: value }));
  const best = createBest(options, []);
  return {
    best,
    options,
    lines,
    logged,
    verdicts: lines.map((each) => Object.keys(best.take(each)).join()),
  };
}

describe('best model tracking', () => {
  test('keeps the highest or lowest metric, and a tie is no improvement', () => {
    assert.deepEqual(judged('accuracy:max', [0.5, 0.7, 0.7, NaN, 0.8]).verdicts, [
      'isBest',
      'isBest',
      '',
      '',
      'isBest',
    ]);
    assert.deepEqual(judged('test/loss:min', [3, 4, 2], undefined, 'loss').verdicts, [
      'isBest',
      '',
      'isBest',
    ]);
    assert.deepEqual(judged('accuracy:min', [0.5, 0.7, 0.4]).verdicts, ['isBest', '', 'isBest']);
    assert.match(
      judged('accuracy:max', [0.5]).logged[0]!,
      /^The highest accuracy so far: the checkpoint of step 1 is kept/,
    );
  });

  test('the evaluation at a former end uses up no patience', () => {
    const { options, lines } = judged('accuracy:max', [0.5, 0.4, 0.4, 0.4], 2);
    const best = createBest({ ...options, formerEnds: [2] }, []);
    assert.deepEqual(
      lines.map((each) => best.take(each).stopsEarly),
      [undefined, undefined, undefined, true],
    );
  });

  test('a new best need not beat a record whose weights are gone', () => {
    const { options, lines } = judged('accuracy:max', [0.9, 0.4, 0.6]);
    const best = createBest({ ...options, isLost: (step) => step === 1 }, lines.slice(0, 2));
    assert.deepEqual(best.take(lines[2]!), { isBest: true });
  });

  test('patience counts consecutive evaluations, and survives a resume', () => {
    const { best, options, lines, verdicts, logged } = judged(
      'accuracy:max',
      [0.5, 0.4, 0.6, 0.5, 0.6],
      2,
    );
    assert.deepEqual(verdicts, ['isBest', '', 'isBest', '', 'stopsEarly']);
    assert.match(logged.at(-1)!, /2 evaluations in a row were no better than that of step 3/);
    for (const known of [best, createBest(options, lines)]) {
      assert.equal(known.found()?.step, 3);
      assert.deepEqual([known.endedWith(5), known.endedWith(6)], [true, false]);
    }
    assert.deepEqual(createBest(options, lines.slice(0, 4)).take(lines[4]!), { stopsEarly: true });
    assert.equal(
      createBest({ ...options, patience: 3 }, lines).endedWith(5),
      false,
      'with more patience it goes on',
    );
  });

  test('uses the first evaluation with the metric, and ends the run if none has it', () => {
    const { options, logged } = judged('accuracy:max', []);
    const best = createBest({ ...options, lastEvaluation: 'train' }, []);
    assert.deepEqual(best.take(line(1, { accuracy: 0.5 })), { isBest: true });
    assert.deepEqual(best.take(line(1, { accuracy: 0.9 }, 'train')), {});
    assert.equal(logged.length, 1);
    const { refusal } = best.take(line(2, { loss: 1 }, 'train'));
    assert.match(
      refusal!.reason,
      /--keep-best accuracy:max: no evaluation reports this metric\. The metrics are test\/accuracy, train\/accuracy, train\/loss\./,
    );
    // It is only warned of in a run that has gone on without, and at the end.
    const others = [
      createBest({ ...options, lastEvaluation: 'train' }, [line(1, { loss: 1 }, 'train')]),
      createBest({ ...options, lastEvaluation: 'train', totalSteps: 2 }, []),
    ];
    for (const other of others) {
      assert.deepEqual(other.take(line(2, { loss: 1 }, 'train')), {});
      assert.match(logged.pop()!, /no evaluation reports this metric/);
    }
  });

  test('step 0 uses no patience, and a changed sample count restarts the comparison', () => {
    const best = createBest(judged('accuracy:max', [], 1).options, []);
    assert.deepEqual(best.take(line(0, { accuracy: 0.9 })), { isBest: true });
    assert.deepEqual(best.take(line(1, { accuracy: 0.5 })), {});
    assert.deepEqual(best.take({ ...line(2, { accuracy: 0.4 }), samples: 90 }), { isBest: true });
  });
});
