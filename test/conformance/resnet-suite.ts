/**
 * What a ResNet computes on any backend: timm's features, and its gradient of the pixels
 * (`test/fixtures/resnet.py`).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { describeBase, resnetBase, resnetFeatures } from '@lockstep/models';
import { type Base, silentLogger, type Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import {
  type TinyResNet,
  writeTinyResNet,
} from '../../packages/models/src/families/resnet/testing.ts';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';
import { openBases } from '../../packages/worker/src/networks/base.ts';

const cases: { options: TinyResNet; shapes: number[][]; sums: number[][] }[] = JSON.parse(
  readFileSync(new URL('../fixtures/resnet.json', import.meta.url), 'utf8'),
);

function summary(tensor: Tensor): number[] {
  const sums = Array.from({ length: 16 }, () => 0);
  tensor.dataSync().forEach((value, index) => (sums[index % 16]! += value));
  return sums;
}

function assertClose(
  found: readonly number[],
  wanted: readonly number[],
  what: string,
  tolerance = 1e-4,
): void {
  const error =
    Math.max(...found.map((value, index) => Math.abs(value - wanted[index]!))) /
    Math.max(...wanted.map(Math.abs));
  assert.ok(error < tolerance, `${what}: a relative error of ${error}`);
}

export async function checkResNet(t: TestContext, { tf }: Backend): Promise<void> {
  for (const { options, shapes, sums } of cases) {
    const files = await describeBase(
      await writeTinyResNet(scratchDirectory(t), options),
      silentLogger,
    );
    const network = (await openBases(tf, { resnet: files }, { resnet: resnetBase() }))['resnet']!;
    const resnet = network.withWeights(network.frozen!) as unknown as Base;
    tf.tidy(() => {
      const pixels = Float32Array.from(
        { length: 2 * 37 * 32 * 3 },
        (_, index) => ((index * 7907) % 1009) / 1009,
      );
      const images = tf.tensor(pixels, [2, 37, 32, 3]);
      const stages = resnetFeatures(tf, resnet, images);
      const gradient = tf.grad((x) =>
        tf.addN(resnetFeatures(tf, resnet, x).map((each) => tf.mean(tf.square(each)))),
      )(images);
      assert.deepEqual(
        stages.map(({ shape }) => shape),
        shapes,
      );
      stages.forEach((each, index) =>
        assertClose(summary(each), sums[index]!, `stage ${index + 1}`),
      );
      // Rounding may put a ReLU's input on the other side of zero.
      assertClose(summary(gradient), sums[4]!, 'gradient', 1e-2);

      const early = resnetFeatures(tf, resnet, tf.sub(tf.mul(images, 2), 1), {
        stages: 1,
        range: [-1, 1],
      });
      assert.equal(early.length, 1);
      assertClose(summary(early[0]!), sums[0]!, 'another range');
      const grey = tf.mean(images, 3, true);
      const [one, three] = [grey, tf.tile(grey, [1, 1, 1, 3])].map((each) =>
        summary(resnetFeatures(tf, resnet, each, { stages: 1 })[0]!),
      );
      assertClose(one!, three!, 'grey');
      assert.throws(
        () => resnetFeatures(tf, resnet, tf.ones([1, 8, 8, 4])),
        /takes images \[n, height, width, 1 or 3\]/,
      );
    });
    network.dispose();
  }
}
