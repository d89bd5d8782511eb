import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { answerLength, type Manifest, manifestFault, movedLength } from './manifest.ts';

const initializer = { kind: 'constant', value: 0 } as const;
const moved = { name: 'norm/moving_mean', shape: [3], initializer, momentum: 0.9 };
const frozen = {
  name: 'base/kernel',
  shape: [2, 2],
  initializer,
  momentum: 1,
  frozen: true,
} as const;
const withState = (parameters: NonNullable<Manifest['state']>['parameters']): Manifest => ({
  parameters: [{ name: 'head/kernel', shape: [5], offset: 0, initializer }],
  length: 5,
  state: { parameters, length: 7 },
  topology: {},
});

describe('parameter manifest', () => {
  test('a gradient message covers gradients and batch statistics, but no frozen weights', () => {
    const manifest = withState([
      { ...moved, offset: 0 },
      { ...frozen, offset: 3 },
    ]);
    assert.equal(manifestFault({ net: manifest }, ['net']), undefined);
    assert.equal(movedLength(manifest.state!), 3);
    assert.equal(answerLength([manifest, manifest]), 2 * (5 + 3));
  });

  test('rejects a manifest whose frozen weights do not come last', () => {
    const manifest = withState([
      { ...frozen, offset: 0 },
      { ...moved, offset: 4 },
    ]);
    assert.match(
      manifestFault({ net: manifest }, ['net'])!,
      /norm\/moving_mean of net is moved, behind a frozen parameter/,
    );
  });
});
