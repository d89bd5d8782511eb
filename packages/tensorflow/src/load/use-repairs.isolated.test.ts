import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { referenceTf } from '../backend/testing/evaluate.ts';
import { useRepairs } from './use-repairs.ts';

const tf = await referenceTf();

describe('useRepairs', () => {
  test("gives a caller's TF.js back with its own gradients, tape and kernels", () => {
    const observe = (): unknown[] => [
      ...['MirrorPad', 'Tile', 'Conv2D', 'DepthToSpace'].map((name) => tf.getGradient(name)),
      ...['runKernel', 'addTapeNode'].map((name): unknown => Reflect.get(tf.engine(), name)),
    ];
    const before = observe();
    const restore = useRepairs(tf);
    const repaired = observe();
    for (const [index, each] of repaired.entries()) assert.notEqual(each, before[index]);
    useRepairs(tf)();
    assert.deepEqual(observe(), repaired);
    restore();
    assert.deepEqual(observe(), before);
  });

  test('repairs a gradient again that has been registered anew since', (t) => {
    const stock = tf.getGradient('MirrorPad');
    const restoreFirst = useRepairs(tf);
    tf.registerGradient(stock);
    const restoreSecond = useRepairs(tf);
    t.after(() => (restoreSecond(), restoreFirst()));
    const mirrored = (x: Tensor): Tensor => tf.mirrorPad(x, [[1, 0]], 'reflect');
    assert.deepEqual(
      tf
        .grad(mirrored)(tf.ones([2]))
        .arraySync(),
      [1, 2],
    );
  });
});
