import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import type { BatchFunction } from '../jit/per-sample.ts';
import { whyNoJit } from '../jit/runtime/processor.ts';
import { loadWasm } from '../wasm/wasm.ts';
import { compileInference } from './inference.ts';

const requirement = 'LOCKSTEP_REQUIRE_COMPILING';

async function start(t: TestContext): Promise<Tf> {
  const { tf } = await loadWasm();
  tf.engine().startScope();
  t.after(() => tf.engine().endScope());
  return tf;
}

const draw = (tf: Tf, shape: number[], seed = 1): Tensor =>
  tf.randomNormal(shape, 0, 1, 'float32', seed);

function compile(t: TestContext, tf: Tf, compute: BatchFunction, weights: Tensor[] = []) {
  const { run, dispose } = compileInference(tf, compute, () => weights);
  t.after(dispose);
  return (x: Tensor): number[] => [...run({ x })[0]!.dataSync()];
}

describe('compileInference', { skip: whyNoJit() ?? false }, () => {
  test('a sample has the same bits in batches of any size, at any place', async (t) => {
    const tf = await start(t);
    // Training takes Winograd's algorithm for many such images, and not for few.
    const filter = draw(tf, [3, 3, 64, 64], 2) as Tensor4D;
    const convolve: BatchFunction = ({ x }) => [tf.conv2d(x as Tensor4D, filter, 1, 'same')];
    const run = compile(t, tf, convolve, [filter]);
    const x = draw(tf, [300, 4, 4, 64]);
    const all = run(x);
    for (const [first, count] of [
      [299, 1],
      [7, 1],
      [5, 3],
      [6, 3],
      [1, 70],
    ] as const)
      assert.deepEqual(run(x.slice(first, count)), all.slice(1024 * first, 1024 * (first + count)));
    const wanted = convolve({ x })[0]!.dataSync();
    assert.ok(all.every((value, index) => Math.abs(value - wanted[index]!) < 1e-3));
  });

  test('more samples than are computed at once keep their order', async (t) => {
    const tf = await start(t);
    const x = draw(tf, [2500, 3]);
    const run = compile(t, tf, (inputs) => [tf.neg(inputs['x']!)]);
    assert.deepEqual(run(x), [...tf.neg(x).dataSync()]);
  });

  test('520 samples of a large network are not padded to 1,024', async (t) => {
    const tf = await start(t);
    const [x, kernel] = [draw(tf, [520, 300]), draw(tf, [300, 300], 2)];
    const run = compile(t, tf, (inputs) => [tf.matMul(inputs['x']!, kernel)], [kernel]);
    const made = t.mock.method(tf.engine(), 'makeTensorFromTensorInfo');
    run(x);
    assert.equal(Math.max(...made.mock.calls.map(({ result }) => result!.shape[0])), 520);
  });

  test("a root of pooled features keeps Winograd's algorithm, and a root of pixels does not", async (t) => {
    const tf = await start(t);
    const filter = draw(tf, [3, 3, 64, 64], 2) as Tensor4D;
    const x = draw(tf, [1, 16, 16, 64]);
    const mapsBefore = (rootAxes?: number[]) => {
      const compute: BatchFunction = ({ x }) => {
        const maps = tf.relu(tf.conv2d(x as Tensor4D, filter, 1, 'same'));
        return rootAxes === undefined ? [maps] : [maps, tf.sqrt(tf.mean(maps, rootAxes))];
      };
      return compile(t, tf, compute, [filter])(x);
    };
    const winograd = mapsBefore();
    assert.deepEqual(mapsBefore([1, 2]), winograd);
    assert.notDeepEqual(mapsBefore([3]), winograd);
  });

  test('a function that mixes samples sees each alone', async (t) => {
    const tf = await start(t);
    const run = compile(t, tf, ({ x }) => [tf.add(x!, tf.sum(x!, 0, true))]);
    assert.deepEqual(run(tf.tensor([[1], [2], [3]])), [2, 4, 6]);
  });

  test("a user's function that depends on its batch runs eagerly, and no other", async (t) => {
    const tf = await start(t);
    const x = tf.tensor([[1], [1], [4], [1]]);
    const cases: [(all: Tensor) => Tensor, boolean][] = [
      [(all) => tf.sub(all, tf.mean(all, 0, true)), true],
      [(all) => tf.div(all, tf.max(all)), true],
      [(all) => tf.div(all, all.shape[0]), true],
      [(all) => tf.add(all, draw(tf, all.shape)), true],
      [(all) => (all.shape[0] > 3 ? tf.neg(all) : tf.abs(all)), true],
      [(all) => tf.mul(all, all.shape[0] > 3 ? 4 : 2), true],
      [(all) => tf.leakyRelu(tf.neg(all), all.shape[0] > 3 ? 0.3 : 0.1), true],
      [(all) => tf.square(all), false],
      [(all) => tf.add(all, tf.tile(tf.tensor([[1, 2]]), [all.shape[0], 1])), false],
      [
        (all) => tf.slice(tf.concat([all, tf.ones(all.shape)], 1), [0, 1], [all.shape[0], 1]),
        false,
      ],
    ];
    for (const [compute, isEager] of cases) {
      let calls = 0;
      const counted: BatchFunction = (inputs) => ((calls += 1), [compute(inputs['x']!)]);
      const { run, dispose } = compileInference(tf, counted, () => [], { mayMixSamples: true });
      t.after(dispose);
      // Neither one sample nor equal ones settle it.
      for (const count of [1, 2]) run({ x: tf.ones([count, 1]) });
      assert.deepEqual(run({ x })[0]!.arraySync(), compute(x).arraySync());
      calls = 0;
      run({ x });
      assert.equal(calls, isEager ? 1 : 0);
    }
  });

  test('weights are read at each call, and traced only once', async (t) => {
    const tf = await start(t);
    const weight = tf.variable(tf.tensor([2, 3]));
    t.after(() => weight.dispose());
    let calls = 0;
    const run = compile(t, tf, ({ x }) => ((calls += 1), [tf.mul(x!, tf.square(weight))]), [
      weight,
    ]);
    assert.deepEqual(run(tf.ones([1, 2])), [4, 9]);
    const traces = calls;
    weight.assign(tf.tensor([4, 5]));
    assert.deepEqual(run(tf.ones([2, 2])), [16, 25, 16, 25]);
    assert.equal(calls, traces);
  });

  test('padding causes no index that is out of range, and a sample does', async (t) => {
    const tf = await start(t);
    const table = tf.tensor([10, 20, 30]);
    const one = tf.scalar(1, 'int32');
    const run = compile(t, tf, ({ x }) => [tf.gather(table, tf.sub(x!, one))], [table]);
    assert.deepEqual(run(tf.tensor([3, 1, 2], [3], 'int32')), [30, 10, 20]);
    assert.throws(() => run(tf.tensor([3, 4, 2], [3], 'int32')), /3 is not in \[0, 2\]/);
  });

  test('takes bools, and kernels that the compiler does not cover', async (t) => {
    const tf = await start(t);
    const largest = compile(t, tf, ({ x }) => [tf.topk(x!, 1).indices]);
    const x = draw(tf, [37, 5]);
    assert.deepEqual(largest(x), [...tf.argMax(x, 1).dataSync()]);
    const negate = compile(t, tf, ({ x: given }) => [tf.logicalNot(given!)]);
    assert.deepEqual(negate(tf.tensor([true, false, true])), [0, 1, 0]);
  });

  test('a function that reads values runs eagerly, and a wrong one throws its error', async (t) => {
    const tf = await start(t);
    const before = process.env[requirement] ?? '';
    process.env[requirement] = '';
    try {
      const run = compile(t, tf, ({ x }) => [tf.add(x!, x!.dataSync()[0]!)]);
      assert.deepEqual([run(tf.tensor([1])), run(tf.tensor([5]))], [[2], [10]]);
    } finally {
      process.env[requirement] = before;
    }
    const wrong = compile(t, tf, ({ x }) => [tf.reshape(x!, [7])]);
    assert.throws(() => wrong(tf.ones([2, 2])), /Size\(4\) must match/);
  });

  test('a wrong input pushes no trace out of a full cache', async (t) => {
    const tf = await start(t);
    let calls = 0;
    const run = compile(t, tf, ({ x }) => ((calls += 1), [tf.squeeze(x!, [1])]));
    for (let width = 1; width <= 8; width += 1) run(tf.ones([3, 1, width]));
    assert.throws(() => run(tf.ones([3, 2, 1])), /squeeze/);
    calls = 0;
    run(tf.ones([3, 1, 1]));
    assert.equal(calls, 0);
  });

  test('forgets the oldest shape, and leaves no tensor', async (t) => {
    const tf = await start(t);
    const before = [tf.memory().numTensors, tf.backend().numDataIds()];
    let calls = 0;
    const { run, dispose } = compileInference(
      tf,
      ({ x }) => ((calls += 1), [tf.sum(x!, 1)]),
      () => [],
    );
    const isTraced = (width: number): boolean => {
      calls = 0;
      tf.tidy(() => assert.equal(run({ x: tf.ones([3, width]) })[0]!.dataSync()[2], width));
      return calls > 0;
    };
    for (let width = 1; width <= 20; width += 1) assert.ok(isTraced(width));
    assert.deepEqual([isTraced(20), isTraced(1)], [false, true]);
    dispose();
    assert.deepEqual([tf.memory().numTensors, tf.backend().numDataIds()], before);
  });
});
