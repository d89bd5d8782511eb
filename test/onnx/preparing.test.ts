/**
 * What an exported graph does to raw inputs is what Lockstep's readers do: images of any size are
 * scaled, and dates get their features.
 */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { featuresOfDate, scaleInto } from '@lockstep/data';
import { elementCount, sequence } from '@lockstep/shared';
import { dateFeaturesIn } from '../../packages/outputs/src/table/onnx/dates.ts';
import { scaledIn } from '../../packages/outputs/src/common/onnx/scale-images.ts';
import { Graph, type Value } from '../../packages/tensorflow/src/onnx/graph.ts';
import { encodeModel, type Port } from '../../packages/tensorflow/src/onnx/model-file.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { check, noRuntime } from './runtimes.ts';

const bits = sequence(1, 0, 0, 0);
type Entry = {
  readonly dims: readonly number[];
  readonly data: readonly number[];
  readonly tolerance?: number;
};

/** Asserts that a graph from `x` to `y` gives the second of each pair for the first. */
async function assertGives(
  folder: string,
  [x, y]: [Port, Port],
  convert: (graph: Graph, x: Value) => Value,
  pairs: [Entry, Entry][],
) {
  const graph = new Graph();
  await mkdir(folder, { recursive: true });
  await writeFile(
    join(folder, 'model.onnx'),
    encodeModel(graph.finish('test', [x], [[y, convert(graph, x)]]), {}),
  );
  for (const [index, [input, wanted]] of pairs.entries()) {
    const example = {
      inputs: { x: { type: x.type, ...input } },
      outputs: { y: { type: y.type, ...wanted } },
    };
    await writeFile(join(folder, `example${index}.json`), JSON.stringify(example));
  }
  assert.equal((await check([folder]))[0]!.problem, '');
}

describe('preprocessing for ONNX models', () => {
  for (const isCropped of [true, false]) {
    test(
      `images are ${isCropped ? 'cropped' : 'stretched'} and scaled as in training`,
      { skip: noRuntime },
      async (t) => {
        const shape = isCropped ? ([8, 8, 3] as const) : ([6, 10, 3] as const);
        const pairs = Array.from({ length: 60 }, (): [Entry, Entry] => {
          const height = 1 + (bits() % 50);
          const width = 1 + (bits() % 50);
          const rgba = Uint8Array.from({ length: height * width * 4 }, () => bits() % 256);
          const scaled = new Uint8Array(elementCount(shape));
          scaleInto({ width, height, rgba }, shape, isCropped, scaled);
          // Only the mean of an even number of pixels can be half-way between two bytes, where
          // rounding errors decide.
          const tolerance =
            (isCropped ? Math.min(height, width) : height * width) % 2 === 0 ? 1 : 0;
          return [
            { dims: [1, height, width, 3], data: [...rgba].filter((_, at) => at % 4 < 3) },
            { dims: [1, ...shape], data: [...scaled], tolerance },
          ];
        });
        const x: Port = { name: 'x', type: 'uint8', shape: ['batch', 'height', 'width', 3] };
        const y: Port = { name: 'y', type: 'float32', shape: ['batch', ...shape] };
        await assertGives(
          await temporaryDirectory(t),
          [x, y],
          (graph, input) => scaledIn(graph, input, { shape, isCropped }),
          pairs,
        );
      },
    );
  }

  test(
    'date features match training for every day from 1895 to 2105',
    { skip: noRuntime },
    async (t) => {
      const first = Date.UTC(1895, 0, 1) / 1000;
      const seconds = Array.from(
        { length: 211 * 365 },
        (_, day) => first + day * 86_400 + (bits() % 86_400),
      );
      const x: Port = { name: 'x', type: 'float64', shape: ['batch'] };
      const y: Port = { name: 'y', type: 'float32', shape: ['batch', 5] };
      // Float32 has the days of 2105 in steps of 0.004.
      const features = {
        dims: [seconds.length, 5],
        data: seconds.flatMap((each) => featuresOfDate(each * 1000)),
        tolerance: 0.005,
      };
      await assertGives(await temporaryDirectory(t), [x, y], dateFeaturesIn, [
        [{ dims: [seconds.length], data: seconds }, features],
      ]);
    },
  );
});
