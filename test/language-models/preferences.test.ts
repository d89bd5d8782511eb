/** Two stages on a tiny base model: it learns to answer and to stop, and then what is preferred. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { type Line, start, temporaryDirectory, within } from '../support/harness.ts';
import { cacheIn, trainBare, trainHere } from '../support/here.ts';

const colours = Object.entries({ sky: 'blue', coal: 'black', rose: 'red' });

async function setUp(t: TestContext) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const fileOf = async (
    name: string,
    record: (thing: string, colour: string) => object,
  ): Promise<string> => {
    await writeFile(
      join(folder, name),
      colours
        .map((each) => `${JSON.stringify(record(...each))}\n`)
        .join('')
        .repeat(8),
    );
    return join(folder, name);
  };
  return {
    folder,
    chats: await fileOf('chats.jsonl', (prompt, completion) => ({ prompt, completion })),
    pairs: await fileOf('pairs.jsonl', (prompt, colour) => ({
      prompt,
      chosen: 'grey',
      rejected: colour,
    })),
  };
}

const small = ['--set', 'context=32', '--grid-every', '0'];
const firstLoss = (losses: readonly Line[]): number =>
  Object.values(losses[0]!['loss'] as Record<string, number>)[0]!;

describe('a recipe of its own on a base with untrained tokens', () => {
  test('is refused until it trains their rows', async (t) => {
    const { folder, chats } = await setUp(t);
    const model = await writeTinyLlama(join(folder, 'model'), {
      config: { tie_word_embeddings: false },
      sameRows: 4,
    });
    const printed = start(t, 'coordinator', ['recipe', 'llama']);
    await printed.exited;
    const text = printed.output().replace(/, untrainedTokens: 'tokens'/, '');
    await writeFile(join(folder, 'own.ts'), text);
    const args = ['--recipe', join(folder, 'own.ts'), '--init-from', model, '--data', chats];
    const train = (...more: string[]) =>
      trainBare(t, { args: [...args, '--steps', '1', ...small, ...more] });
    await assert.rejects(train(), /never trained tokens.* the option tokens: '1,2'/);
    await train('--set', 'tokens=1,2');
  });
});

describe('preference training', () => {
  test('DPO continues from a fine-tuned run and uses it as the reference', async (t) => {
    const { folder, chats, pairs } = await setUp(t);
    // <|im_start|> and <|im_end|> have the row of <|endoftext|>, which ends an answer too, and of the
    // byte 0, which does not.
    const model = await writeTinyLlama(join(folder, 'model'), {
      config: { tie_word_embeddings: false },
      sameRows: 4,
    });
    const first = await trainHere(t, {
      args: [
        '--recipe',
        'llama',
        '--init-from',
        model,
        '--data',
        chats,
        '--steps',
        '50',
        '--learning-rate',
        '0.02',
        '--shards',
        '1',
        ...small,
      ],
    });
    assert.match(
      first.output(),
      /never trained tokens of its chat template: <\|im_start\|> <\|im_end\|>\. Their rows are trained too/,
    );
    // Of four equal rows the first would be the likeliest, and never the one that ends a turn.
    assert.equal(
      ((await first.evaluations()).at(-1) as { metrics: { accuracy: number } }).metrics.accuracy,
      1,
    );
    const sampled = start(t, 'coordinator', [
      'sample',
      '--run-dir',
      first.directory,
      '--backend',
      'jit',
      '--prompt',
      'coal',
      '--top-p',
      '0.1',
    ]);
    await within(sampled, 'its exit', sampled.exited);
    assert.match(sampled.output(), /^black$/m);

    const second = await trainHere(t, {
      args: [
        '--recipe',
        'dpo',
        '--init-from',
        first.directory,
        '--data',
        pairs,
        '--steps',
        '6',
        '--learning-rate',
        '0.01',
        ...small,
      ],
    });
    assert.match(
      second.output(),
      /learns ⟦what is marked⟧: .*⟦grey<\|im_end\|>⟧\n.*It learns to prefer that to ⟦\w+<\|im_end\|>⟧/,
    );
    assert.doesNotMatch(second.output(), /WARN|newly initialized/);
    assert.ok(
      Math.abs(firstLoss(await second.losses()) - Math.LN2) < 1e-6,
      'the model begins as its reference',
    );
    const last = (await second.evaluations()).at(-1) as {
      metrics: { margin: number; accuracy: number };
    };
    assert.ok(last.metrics.margin > 0.5 && last.metrics.accuracy === 1, JSON.stringify(last));
  });

  test('DPO gives the same bits with 1, 2 and 3 workers, and refuses data without pairs', async (t) => {
    const { folder, chats, pairs } = await setUp(t);
    const args = [
      '--recipe',
      'dpo',
      '--init-from',
      await writeTinyLlama(join(folder, 'model')),
      ...small,
    ];
    const train = (...more: string[]) =>
      trainBare(t, { args: [...args, '--data', pairs, '--steps', '4', ...more] });
    const alone = await train();
    const two = await train('--workers', '2');
    const begun = await train('--steps', '2', '--schedule-steps', '4');
    const three = await trainBare(t, {
      directory: begun.directory,
      args: ['--resume', '--workers', '3', '--steps', '4'],
    });
    for (const other of [two, three])
      assert.deepEqual(
        (await other.completed()).weightsSha256,
        (await alone.completed()).weightsSha256,
      );
    assert.ok(Math.abs(firstLoss(await alone.losses()) - Math.LN2) < 1e-6);
    await assert.rejects(
      trainHere(t, { args: [...args, '--data', chats] }),
      /line 1 has no rejected answer/,
    );
  });

  test('private DPO treats a pair as one sample and is bit-identical for any workers', async (t) => {
    const { folder, pairs } = await setUp(t);
    const args = [
      '--recipe',
      'dpo',
      '--init-from',
      await writeTinyLlama(join(folder, 'model')),
      '--data',
      pairs,
      ...small,
      '--steps',
      '6',
    ];
    const secretly = [
      '--epsilon',
      '50',
      '--privacy-secret',
      join(folder, 'secret'),
      '--batch-size',
      '8',
      '--hold-out',
      '0.3',
    ];
    await writeFile(
      pairs,
      Array.from(
        { length: 60 },
        (_, index) => `{"prompt": "${index}", "chosen": "grey", "rejected": "no"}\n`,
      ).join(''),
    );
    const train = (workers: string) =>
      trainHere(t, {
        args: [...args, ...secretly, '--learning-rate', '0.01', '--workers', workers],
        skipsPreviews: true,
      });
    const one = await train('1');
    const two = await train('2');
    assert.match(one.output(), / (\d+) pairs .* \1 rows/);
    assert.deepEqual((await one.summary()).weightsSha256, (await two.summary()).weightsSha256);
    const { metrics } = (await one.evaluations()).at(-1) as { metrics: { margin: number } };
    assert.ok(metrics.margin > 0, JSON.stringify(metrics));
  });
});
