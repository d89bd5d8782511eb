/**
 * Every operation of TF.js, and its gradient, gives the same on `jit` as on `wasm`, within rounding.
 * `test/numerics` checks those of `wasm` against TF.js's `cpu` backend.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sequence, type Tensor, uniform } from '@lockstep/shared';
import { useRepairs } from '../../packages/tensorflow/src/index.ts';
import { loadJit } from '../../packages/tensorflow/src/jit/backend.ts';
import { listRules } from '../../packages/tensorflow/src/jit/kernels/index.ts';
import {
  Input,
  mapInputs,
  operationsWith,
  runOperation,
  shownCall,
} from '../numerics/operations.ts';
import { rareCalls } from '../numerics/rare-calls.ts';
import { isLong } from '../support/form.ts';
import { seed } from '../support/seed.ts';
import { mayRunUncompiled } from '../support/uncompiled.ts';
import { withoutRule } from './without-rule.ts';

/** The calls that `wasm` has computed within compiled functions. */
const leftToWasm: string[] = [];
const backend = await loadJit(
  undefined,
  (launch) => void ('id' in launch && leftToWasm.push(launch.origin!)),
);
const { tf } = backend;
useRepairs(tf);

const callCount = Number(process.env['LOCKSTEP_OPERATION_CALLS'] ?? (isLong ? 200 : 1));
const words = sequence(seed, 0, 0, 0);
const operations = operationsWith(() => uniform(words));

/** The flags, modes and dtypes among arguments, and the signs of their numbers, each with its place. */
function attributesOf(value: unknown, place = ''): string[] {
  if (value instanceof Input) return [`${place} ${value.dtype}`];
  if (typeof value === 'number') return [`${place} ${value > 1 ? 2 : Math.sign(value)}`];
  if (typeof value !== 'object' || value === null) return [`${place} ${JSON.stringify(value)}`];
  // The elements of a list within the arguments, such as a shape, count as one.
  const isList = place !== '' && Array.isArray(value);
  return Object.entries(value).flatMap(([key, each]) =>
    attributesOf(each, `${place}.${isList ? '' : key}`),
  );
}

/** Draws `callCount` calls, and of thirty more those that have an attribute which none had before. */
function drawCalls(argsOf: () => unknown[]): unknown[][] {
  const seen = new Set<string>();
  return Array.from({ length: callCount + 30 }, argsOf).filter((args, index) => {
    const before = seen.size;
    for (const attribute of attributesOf(args)) seen.add(attribute);
    return index < callCount || seen.size > before;
  });
}

type Results = { shape: number[]; dtype: string; values: number[] }[];
type Compute = (tensors: readonly Tensor[]) => readonly Tensor[];

/** Undefined if the call is refused. */
function resultsOf(compute: Compute, inputs: readonly Input[]): Results | undefined {
  let found: Results | undefined;
  try {
    tf.tidy(() => {
      const tensors = inputs.map(({ values, shape, dtype }) =>
        tf.tensor([...values], [...shape], dtype),
      );
      found = compute(tensors).map((each) => ({
        shape: each.shape,
        dtype: each.dtype,
        values: [...each.dataSync()],
      }));
    });
  } catch (error) {
    if ((error as Error).name === 'RuntimeError') throw error;
  }
  return found;
}

function compiled(compute: Compute, inputs: readonly Input[]) {
  let calls = 0;
  const { run, close } = backend.graphs!.replay!(
    ({ weights }) => ((calls += 1), compute(weights['all']!)),
  );
  const results = resultsOf((all) => run({ weights: { all }, inputs: {} }), inputs);
  const callsBefore = calls;
  resultsOf((all) => run({ weights: { all }, inputs: {} }), inputs);
  close();
  return { results, isCompiled: calls === callsBefore };
}

/** The operation, and its gradient by each input that has one. */
function functionsOf(name: string, args: readonly unknown[]) {
  const inputs: Input[] = [];
  mapInputs(args, (input) => inputs.push(input));
  const forward: Compute = (tensors) =>
    runOperation(tf, name, args, (input) => tensors[inputs.indexOf(input)]!);
  const gradientBy =
    (index: number): Compute =>
    (tensors) => {
      const weighted = (x: Tensor) => {
        const [y] = forward(tensors.with(index, x)) as [Tensor];
        return tf.sum(tf.mul(y, tf.reshape(tf.cos(tf.range(0, y.size)), y.shape)));
      };
      return [tf.grad(weighted)(tensors[index]!)];
    };
  const gradients = inputs.flatMap(({ dtype, isConstant }, index) =>
    dtype === 'float32' && !isConstant ? gradientBy(index) : [],
  );
  return { inputs, forward, gradients };
}

function findDifference(found: Results | undefined, wanted: Results): string | undefined {
  if (found === undefined) return 'is refused';
  for (const [index, { shape, dtype, values }] of wanted.entries()) {
    const own = found[index]!;
    if (`${own.dtype} [${own.shape.join()}]` !== `${dtype} [${shape.join()}]`)
      return `is ${own.dtype} [${own.shape.join()}], not ${dtype} [${shape.join()}]`;
    const largest = Math.max(1, ...values.filter(Number.isFinite).map(Math.abs));
    const at = values.findIndex(
      (value, at) =>
        !Object.is(value, own.values[at]) && !(Math.abs(value - own.values[at]!) <= 2e-5 * largest),
    );
    if (at !== -1) return `gives ${own.values[at]} at ${at}, not ${values[at]}`;
  }
  return undefined;
}

/** The operations that read the values of their inputs, or have results whose shapes depend on them. */
const readingValues = /^(denseBincount|unique)$/;

function problemsOf(name: string, args: readonly unknown[]): string[] {
  const { inputs, forward, gradients } = functionsOf(name, args);
  return [forward, ...gradients].flatMap((compute, index) => {
    const wanted = resultsOf(compute, inputs);
    // An empty axis is unstacked into nothing.
    if (wanted === undefined || wanted.length === 0) return [];
    leftToWasm.length = 0;
    const { results, isCompiled } = compiled(compute, inputs);
    // A rule may leave other dtypes and empty tensors, neither of which has a gradient.
    const unlisted = leftToWasm.find((call) => !withoutRule.has(call.split(' ')[0]!));
    const isOfFloats = inputs.every(
      ({ dtype, values }) => dtype === 'float32' && values.length > 0,
    );
    const hasEmptyResult = (): boolean =>
      resultsOf(forward, inputs)!.some(({ values }) => values.length === 0);
    if (unlisted !== undefined && isOfFloats && !hasEmptyResult() && !/[[,]0[,\]]/.test(unlisted))
      return `${shownCall(name, args)} leaves ${unlisted} to wasm`;
    const problem =
      isCompiled || readingValues.test(name) ? findDifference(results, wanted) : 'ran eagerly';
    return problem === undefined
      ? []
      : `${shownCall(name, args)}${index === 0 ? '' : `, gradient ${index},`} ${problem}`;
  });
}

describe('operations on jit', () => {
  it('each kernel of wasm has a rule, or is listed with the reason why it has none', () => {
    const ruled = listRules(tf).flatMap((rules) => Object.keys(rules));
    const kernels = tf.getKernelsForBackend('wasm').map(({ kernelName }) => kernelName);
    assert.deepEqual(
      kernels.filter((name) => !ruled.includes(name)).toSorted(),
      [...withoutRule.keys()].toSorted(),
    );
  });

  for (const [name, argsOf] of Object.entries(operations))
    it(`${name} and its gradients are compiled, and agree with wasm`, (t) => {
      if (readingValues.test(name)) mayRunUncompiled(t);
      const problems = drawCalls(argsOf).flatMap((args) => problemsOf(name, args));
      assert.deepEqual(problems.slice(0, 3), []);
    });
  for (const [kind, calls] of Object.entries(rareCalls))
    it(`${kind} agree with wasm`, () => {
      assert.deepEqual(
        calls.flatMap(([name, ...args]) => problemsOf(name, args)),
        [],
      );
    });
});
