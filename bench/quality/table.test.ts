import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { merge, notesOf, type Scored, tableOf } from './table.ts';

const run = (recipe: string, seed: number, parzen: number, more: Partial<Scored> = {}): Scored => ({
  recipe,
  seed,
  steps: 10,
  images: 60_000,
  backend: 'wasm',
  weightsSha256: {},
  judge: { accuracy: 0.9934, weightsSha256: 'be44' },
  machine: 'a machine; its software',
  day: '2026-12-18',
  scores: { 'Parzen log-likelihood': parzen, 'Class 0': 0.25, 'Class 1': 0.75 },
  evaluations: {},
  ...more,
});

describe('quality table', () => {
  test("shows each recipe's mean and deviation over its seeds", () => {
    const table = tableOf([run('gan', 1, 200), run('gan', 2, 204), run('vae', 1, 230.04)]).split(
      '\n',
    );
    assert.equal(table.length, 4);
    assert.match(
      table[0]!,
      /^\| Recipe \| Seeds \| Images \| Parzen, nats \| .* \| SSIM of pairs \|$/,
    );
    assert.match(
      table[2]!,
      /^\| gan \| 1, 2 \| 60,000 \| 202\.0 &plusmn; 2\.8 \|  \| .*25\.0 &plusmn; 0\.0 \| 75\.0 &plusmn; 0\.0 .* \|  \|$/,
    );
    assert.match(table[3]!, /^\| vae \| 1 \| 60,000 \| 230\.0 \| /);
  });

  test('new scores replace old ones without reordering recipes', () => {
    const merged = merge(
      [run('vae', 1, 1), run('gan', 2, 2), run('gan', 1, 3)],
      [run('gan', 2, 4), run('aae', 1, 5)],
      ['aae', 'gan', 'vae'],
    );
    assert.deepEqual(
      merged.map(({ recipe, seed, scores }) => [recipe, seed, scores['Parzen log-likelihood']]),
      [
        ['aae', 1, 5],
        ['gan', 1, 3],
        ['gan', 2, 4],
        ['vae', 1, 1],
      ],
    );
  });

  test('the notes name each classifier and each machine once', () => {
    const other = {
      judge: { accuracy: 0.99, weightsSha256: 'af01' },
      day: '2026-12-17',
      machine: 'a machine; newer software',
    };
    assert.equal(
      notesOf([run('gan', 1, 1), run('gan', 2, 1), run('gan', 3, 1, other)]),
      [
        "The classifier tells 99.34 % of the test split's digits; the SHA-256 of its weights is be44.",
        "The classifier tells 99.00 % of the test split's digits; the SHA-256 of its weights is af01.",
        'Trained from 2026-12-17 to 2026-12-18: wasm on a machine.',
      ].join('\n'),
    );
  });
});
