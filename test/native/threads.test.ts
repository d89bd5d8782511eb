/**
 * Inter-op threads change no bit. They change only the order in which operations run, and with it
 * whose buffer an operation may overwrite. Since a race may stay hidden, the tests also force the
 * extreme case, in which no buffer is ever free.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { describe, test, type TestContext } from 'node:test';
import { recipeNames } from '@lockstep/models';
import { inputRows, system, type Tensor, type Tf } from '@lockstep/shared';
import { backendFor, useRepairs } from '@lockstep/tensorflow';
import { decodeRunGraph } from '../../packages/tensorflow/src/native/graph/graph-def.ts';
import { openSession } from '../../packages/tensorflow/src/native/graph/session.ts';
import { nodeBackendOf } from '../../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { openThreaded } from '../../packages/tensorflow/src/native/graph/threaded-session.ts';
import { graphOf, recordableOps } from '../../packages/tensorflow/src/native/graph/trace.ts';
import { record } from '../../packages/tensorflow/src/recording/recording.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { openStep, planBuiltIn } from '../support/built-in-step.ts';
import { isLong, longOnly, scaleRuns } from '../support/form.ts';
import { start, startRun } from '../support/harness.ts';
import { gpt2s } from '../support/recipe-files.ts';
import { loadNative, requireBuild } from '../support/tensorflow.ts';

const noise = (tf: Tf, shape: number[], stream: number): Tensor =>
  tf.tensor(inputRows({ shape, distribution: 'normal' }, 1, stream, 0, 0, 1), shape);

/**
 * Has every session also fetch all of its intermediate tensors, so that no operation can overwrite
 * one. Fails for a graph that still has an AddN of more than two.
 */
function forbidBufferReuse(t: TestContext, tf: Tf): { callCount(): number } {
  const binding = bindingOf(tf)!;
  const { runSavedModel, inspectSavedModel, deleteTensor } = binding;
  const fetches = new Map<number, string>();
  const fetchingAll: typeof runSavedModel = (id, inputs, inputNames, outputNames) => {
    if (!fetches.has(id)) {
      const nodes = decodeRunGraph(inspectSavedModel(id, inputs, inputNames, outputNames));
      assert.ok(!nodes.some(({ op, attr }) => op.endsWith('AddN') && Number(attr['N']!.i) > 2));
      const inner = nodes.flatMap(({ input }) => input).filter((name) => !/^[_^]/.test(name));
      fetches.set(id, [...new Set([...outputNames.split(','), ...inner])].join());
    }
    const results = runSavedModel(id, inputs, inputNames, fetches.get(id)!);
    for (const extra of results.splice(outputNames.split(',').length)) deleteTensor(extra.id);
    return results;
  };
  return t.mock.method(binding, 'runSavedModel', fetchingAll).mock;
}

describe('TensorFlow threads', () => {
  test('an ordered sum matches eager execution, while AddN depends on buffer reuse', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const backend = nodeBackendOf(tf);
    for (const count of [3, 4, 8, 9, 10, 17, 18, 27])
      tf.tidy(() => {
        const inputs = Array.from({ length: count }, (_, index) => noise(tf, [999], index));
        // Only the last term is the graph's own, and may be overwritten.
        const sum = (): Tensor[] => [tf.addN(inputs.with(count - 1, tf.neg(inputs.at(-1)!)))];
        const graph = graphOf(record(recordableOps(backend), inputs, sum));
        const sessions = [openSession(backend, graph, false), openThreaded(tf, graph, 8)];
        const [plain, ordered] = sessions.map((session) => session.run(inputs)[0]!.dataSync());
        for (const session of sessions) session.close();
        assert.notDeepEqual(plain, ordered, `${count} terms`);
        assert.deepEqual(ordered, sum()[0]!.dataSync(), `${count} terms`);
      });
  });

  test('in-place operations besides AddN give the same bits without buffer reuse', async (t) => {
    if (!requireBuild(t)) return;
    const backend = await loadTensorflow();
    const { tf } = backend;
    useRepairs(tf);
    const [filter, bias, matrix] = [[3, 3, 9, 9], [9], [9, 9]].map((shape) => noise(tf, shape, 1));
    const rowsOf = (x: Tensor): Tensor => tf.reshape(x, [-1, 9]);
    const layers: readonly ((x: never) => Tensor)[] = [
      (x) => tf.add(tf.add(tf.conv2d(x, filter as never, 1, 'same'), bias!), tf.sin(x)),
      (x) => tf.add(tf.add(tf.matMul(rowsOf(x), matrix!), bias!), tf.sin(rowsOf(x))),
      (x) => tf.depthwiseConv2d(x, filter as never, 1, 'same'),
      (x) => tf.maxPool(x, 3, 2, 'same'),
      (x) => tf.batchNorm(x, bias!, tf.square(bias!), bias, bias),
      (x) => tf.softmax(x),
      (x) => tf.logSoftmax(x),
      (x) => tf.where(tf.greater(x, 0), tf.erf(x), tf.exp(x)),
      (x) => tf.clipByValue(tf.elu(tf.leakyRelu(x)), -0.1, 1),
      (x) => tf.div(tf.tanh(tf.softplus(x)), tf.rsqrt(tf.sigmoid(x))),
    ];
    const phase = backend.compile(({ inputs }) => {
      const { value, grad } = tf.valueAndGrad((x) =>
        tf.addN(layers.map((layer, index) => tf.sum(tf.square(layer(tf.add(x, index / 8)))))),
      )(inputs['x']!);
      return { gradient: grad, loss: value, metrics: {} };
    });
    const compute = (): unknown =>
      tf.tidy(() =>
        phase({ weights: {}, inputs: { x: noise(tf, [3, 7, 5, 9], 2) } }).gradient.dataSync(),
      );
    const wanted = compute();
    const forbidden = forbidBufferReuse(t, tf);
    assert.deepEqual(compute(), wanted);
    assert.equal(forbidden.callCount(), 1);
    phase.close!();
  });

  test(
    'graphs share one thread pool',
    { skip: !system.isLinux && 'counts threads in /proc' },
    async (t) => {
      if (!requireBuild(t)) return;
      const loaded = await loadTensorflow();
      const { tf } = loaded;
      const newThreads = (threads: number): number => {
        const before = readdirSync('/proc/self/task');
        const phase = backendFor({ execution: 'graph', threads }, loaded).compile(
          ({ inputs: { x } }) => ({ gradient: tf.neg(x!), loss: tf.sum(x!), metrics: {} }),
        );
        tf.tidy(() => void phase({ weights: {}, inputs: { x: tf.ones([2]) } }));
        phase.close!();
        return readdirSync('/proc/self/task').filter((id) => !before.includes(id)).length;
      };
      newThreads(1);
      // TensorFlow has a few short-lived threads of its own.
      const hasNewPool = [24, 24].map((threads) => newThreads(threads) >= threads);
      assert.deepEqual(hasNewPool, [true, false]);
    },
  );

  // `gpt` stands for the GPT-2s, which are the same network, a hundred times as large.
  for (const name of isLong ? recipeNames.filter((each) => !gpt2s.includes(each)) : ['gpt'])
    test(`${name}: the same gradients with one thread, with eight, and without reuse of buffers`, async (t) => {
      const tf = await loadNative(t);
      if (tf === undefined) return;
      const prepared = await planBuiltIn(t, name);
      const open = async (threads: number) =>
        openStep(
          t,
          prepared,
          backendFor({ ...prepared.plan.run, threads }, await loadTensorflow()),
        );
      const wanted = await (await open(1))();
      const step = await open(8);
      for (let repeat = 0; repeat < scaleRuns(12); repeat += 1)
        assert.deepEqual(await step(), wanted);
      const forbidden = forbidBufferReuse(t, tf);
      assert.deepEqual(await step(), wanted);
      assert.ok(forbidden.callCount() > 0);
    });

  test(
    'four workers on sixteen cores use four threads each, with single-threaded results',
    { skip: longOnly },
    async (t) => {
      if (!requireBuild(t)) return;
      const args = ['--recipe', 'conv-gan', '--steps', '20', '--grid-every', '0'];
      const sixteenCores = `
    import os from 'node:os';
    import { syncBuiltinESMExports } from 'node:module';
    Object.assign(os, { availableParallelism: () => 16, totalmem: () => 2 ** 34 });
    syncBuiltinESMExports();`;
      const environment = {
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(sixteenCores)}`,
      };
      const run = await startRun(t, { args: [...args, '--workers', '4'] });
      const flags = ['--backend', 'tensorflow', '--connect', await run.endpoint()];
      const workers = [0, 1, 2, 3].map(() => start(t, 'worker', flags, environment));
      const { weightsSha256 } = await run.completed();
      for (const worker of workers) assert.match(worker.output(), /Using 4 CPU threads/);
      const alone = [
        '--spawn',
        '--backend',
        'tensorflow',
        '--workers',
        '1',
        '--worker-threads',
        '1',
      ];
      const wanted = await (await startRun(t, { args: [...args, ...alone] })).completed();
      assert.deepEqual(weightsSha256, wanted.weightsSha256);
    },
  );
});
