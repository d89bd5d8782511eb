import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { llamaNeeds } from '@lockstep/models';
import { mnistArguments } from '@lockstep/shared';
import { checkFits, chooseFit } from './memory.ts';

const sizes = {
  vocab_size: 128_256,
  hidden_size: 4096,
  intermediate_size: 14_336,
  num_hidden_layers: 32,
  num_attention_heads: 32,
};
const base = { config: { model_type: 'llama', num_key_value_heads: 8, ...sizes } };

function argumentsFor({ length = 2048, recompute = 'true', bits = 16 } = {}) {
  const mnist = mnistArguments({ recompute, bits });
  const data = {
    ...mnist.data,
    tokens: { shape: [length], dtype: 'int32' },
    targets: { shape: [length / 2], dtype: 'int32' },
  } as const;
  return { ...mnist, data, base };
}

const budgetOf = (gigabytes: number, sharers = 1) => ({
  name: 'it',
  bytes: gigabytes * 1e9,
  sharers,
  advice: 'more',
});

function check(gigabytes: number, changes = {}, sharers = 1): void {
  checkFits(
    llamaNeeds.memory!,
    argumentsFor(changes),
    { rows: 1, frozenBytes: 2 },
    budgetOf(gigabytes, sharers),
  );
}

describe('memory planning', () => {
  test('rejects a model that does not fit, and suggests the smallest fix', () => {
    check(40);
    assert.throws(
      () => check(40, { recompute: 'false' }),
      /needs about \d\d\.\d GB of memory, and it has 40\.0 GB\. .*--set recompute=true/,
    );
    assert.throws(() => check(22), /would fit with --set bits=8, or with more/);
    check(22, { bits: 8 });
    assert.throws(() => check(18), /would fit with --set bits=4,/);
    assert.throws(() => check(12), /would fit with --set bits=4 context=512,/);
    check(12, { bits: 4, length: 512 });
    assert.throws(() => check(64, {}, 4), /would fit with --workers 2,/);
    assert.throws(() => check(8), /a model of up to about 2 billion parameters/);
  });

  test('shrinks shards before activation checkpointing on GPUs, and after it on CPUs', () => {
    const choose = (
      gigabytes: number,
      { isOnGpu = true, sharers = 1, recomputeSetting = 'auto', keepsRows = false } = {},
    ) => {
      const constraints = { budget: budgetOf(gigabytes, sharers), recomputeSetting, keepsRows };
      const { rows, recomputes } = chooseFit(
        llamaNeeds.memory!,
        argumentsFor({ length: 512 }),
        { rows: 4, frozenBytes: 2, isOnGpu },
        constraints,
      );
      return `${rows}${recomputes ? ' recomputed' : ''}`;
    };
    assert.deepEqual(
      [80, 40, 28, 23.5, 20, 10].map((each) => choose(each)),
      ['4', '2', '1', '2 recomputed', '1 recomputed', '1 recomputed'],
    );
    assert.deepEqual(
      [choose(40, { keepsRows: true }), choose(40, { recomputeSetting: 'true' })],
      ['4 recomputed', '4 recomputed'],
    );
    assert.deepEqual(
      [1, 2, 8].map((sharers) => choose(80, { isOnGpu: false, sharers })),
      ['4', '4 recomputed', '4 recomputed'],
    );
    assert.equal(choose(40, { isOnGpu: false }), '4 recomputed');
  });
});
