/**
 * Every operation is right or refused: its values are those of TF.js's `cpu` backend, which is
 * plain JavaScript, and its gradients those that differences of these values give.
 * `LOCKSTEP_OPERATION_CALLS=N` makes N calls of each, and `LOCKSTEP_FUZZ_SEED=N` other ones.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type BackendName, LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import { referenceTf } from '../../packages/tensorflow/src/backend/testing/evaluate.ts';
import { addCorrections } from '../../packages/tensorflow/src/repairs/corrections.ts';
import { loadTensorFlow } from '../../packages/tensorflow/src/index.ts';
import { isLong } from '../support/form.ts';
import {
  type Input,
  mapInputs,
  operationsWith,
  runOperation,
  shownCall,
  typed,
  unchecked,
} from './operations.ts';
import { rareCalls } from './rare-calls.ts';
import { seed } from '../support/seed.ts';

const callCount = Number(process.env['LOCKSTEP_OPERATION_CALLS'] ?? (isLong ? 300 : 12));

let state = seed;
/** Park and Miller's generator, from 0 to below 1. */
const next = (): number => ((state = (state * 48_271) % 2_147_483_647) - 1) / 2_147_483_646;

interface Call {
  readonly name: string;
  readonly args: readonly unknown[];
  readonly inputs: readonly Input[];
}

interface Result {
  readonly shape: readonly number[];
  readonly values: readonly number[];
}

interface Reference {
  readonly call: Call;
  readonly results: readonly Result[];
  /** The function that is differentiated is the inner product of the first result with these. */
  readonly weights: readonly number[];
  /**
   * For each input with a gradient: a direction, and the slope along it. Inputs at which the
   * function has a kink are not here.
   */
  readonly slopes: readonly {
    readonly input: Input;
    readonly direction: readonly number[];
    readonly slope: number;
    readonly error: number;
  }[];
}

const shown = ({ name, args }: Call): string => shownCall(name, args);
const tensorOf = (tf: Tf, { shape, dtype, values }: Input, own = values, type = dtype): Tensor =>
  tf.tensor([...own], [...shape], type);
const dot = (left: ArrayLike<number>, right: readonly number[]): number =>
  right.reduce((sum, each, index) => sum + each * left[index]!, 0);

const run = (tf: Tf, { name, args }: Call, tensorFor: (input: Input) => Tensor): Tensor[] =>
  runOperation(tf, name, args, tensorFor);

/** Returns what `compute` gives, or undefined if it is refused. */
function unlessRefused<T>(tf: Tf, compute: () => T): T | undefined {
  let found: T | undefined;
  try {
    tf.tidy(() => void (found = compute()));
  } catch (error) {
    // A trap of WebAssembly leaves its memory in any state.
    if ((error as Error).name === 'RuntimeError') throw error;
  }
  return found;
}

const resultsOf = (tf: Tf, call: Call, tensorFor: (input: Input) => Tensor): Result[] | undefined =>
  unlessRefused(tf, () =>
    run(tf, call, tensorFor).map((tensor) => ({
      shape: tensor.shape,
      values: [...tensor.dataSync()],
    })),
  );

const reducing = /^(mean|moments|max|min|norm|argMax|argMin|all|logSumExp)$/;
const step = 2 ** -9;

function referenceOf(tf: Tf, name: string, args: readonly unknown[]): Reference | undefined {
  const inputs: Input[] = [];
  mapInputs(args, (input) => inputs.push(input));
  const call = { name, args, inputs };
  // The `cpu` backend cuts many results to the type of their inputs.
  const resultsWith = (changed?: Input, values?: readonly number[]): Result[] | undefined =>
    resultsOf(tf, call, (input) =>
      tensorOf(
        tf,
        input,
        input === changed ? values : undefined,
        input.isConstant || typed.test(name) ? undefined : 'float32',
      ),
    );
  const results = resultsWith();
  if (results?.[0] === undefined) return undefined;
  // Libraries disagree on what the maximum or the mean of nothing is.
  const isOfNothing =
    inputs[0]?.values.length === 0 && results[0].values.length > 0 && reducing.test(name);
  if (isOfNothing)
    return {
      call,
      results: results.map(({ shape }) => ({ shape, values: [] })),
      weights: [],
      slopes: [],
    };
  const { values } = results[0];
  const weights = values.map(() => 0.5 + next());
  const slopes = inputs.flatMap((input) => {
    if (
      input.dtype !== 'float32' ||
      input.isConstant ||
      input.values.length === 0 ||
      values.length === 0
    )
      return [];
    const direction = input.values.map(() => next() * 2 - 1);
    const [before, after] = [-step, step].map((length) =>
      dot(
        resultsWith(
          input,
          input.values.map((value, index) => value + length * direction[index]!),
        )![0]!.values,
        weights,
      ),
    ) as [number, number];
    // What float32 rounds away, and how far the slopes on both sides are apart.
    const rounding = (3e-7 * Math.hypot(1, ...values)) / step;
    const bend = Math.abs(after - 2 * dot(values, weights) + before) / step;
    const slope = (after - before) / (2 * step);
    return bend < 0.2 * Math.abs(slope) + 4 * rounding
      ? [{ input, direction, slope, error: 2 * rounding + bend + 0.01 * Math.abs(slope) }]
      : [];
  });
  return { call, results, weights, slopes };
}

function differenceOf(found: readonly Result[], wanted: readonly Result[]): string | undefined {
  for (const [index, { shape, values }] of wanted.entries()) {
    const own = found[index]!;
    if (own.shape.join() !== shape.join())
      return `has the shape [${own.shape.join()}], not [${shape.join()}]`;
    const isNear = (value: number, at: number): boolean =>
      Object.is(value, own.values[at]) ||
      Math.abs(value - own.values[at]!) <= 1e-4 * (1 + Math.abs(value));
    const wrong = values.findIndex((value, at) => !isNear(value, at));
    if (wrong >= 0) return `gives ${own.values[wrong]} at ${wrong}, not ${values[wrong]}`;
  }
  return undefined;
}

/** Checks a call on the current backend. Returns what is wrong, and counts what was not refused. */
function problemsOf(
  tf: Tf,
  { call, results, weights, slopes }: Reference,
  counts: { values: number; gradients: number },
): string[] {
  const found = resultsOf(tf, call, (input) => tensorOf(tf, input));
  if (found === undefined) return [];
  counts.values += 1;
  const difference = differenceOf(found, results);
  if (difference !== undefined) return [`${shown(call)} ${difference}`];
  return slopes.flatMap(({ input, direction, slope, error }) => {
    const gradient = unlessRefused(tf, () => {
      const product = (x: Tensor): Tensor => {
        const [first] = run(tf, call, (each) => (each === input ? x : tensorOf(tf, each)));
        return tf.sum(tf.mul(first!, tf.tensor([...weights], first!.shape)));
      };
      return tf.grad(product)(tensorOf(tf, input)).dataSync().slice();
    });
    if (gradient === undefined) return [];
    counts.gradients += 1;
    const own = dot(gradient, direction);
    return Math.abs(own - slope) <= error
      ? []
      : [
          `${shown(call)} has the slope ${own} by input ${call.inputs.indexOf(input)}, not ${slope}`,
        ];
  });
}

/** Asserts that no call is wrong, and none is refused. */
function assertCorrect(tf: Tf, references: readonly Reference[]): void {
  const counts = { values: 0, gradients: 0 };
  const problems = references.flatMap((reference) => problemsOf(tf, reference, counts));
  assert.deepEqual([problems, counts.values], [[], references.length]);
}

function operationNames(tf: Tf): string[] {
  const namesIn = (space: object, prefix: string): string[] =>
    Object.entries(space).flatMap(([name, value]) =>
      typeof value === 'function' && value.name.endsWith('__op') ? [prefix + name] : [],
    );
  const spaces = [
    'image',
    'linalg',
    'losses',
    'spectral',
    'signal',
    'fused',
    'sparse',
    'string',
  ] as const;
  return [...namesIn(tf, ''), ...spaces.flatMap((space) => namesIn(tf[space], `${space}.`))];
}

/**
 * Declares the tests for a backend. They are skipped if it cannot be loaded, unless it is
 * `required`. One call for each process.
 */
export async function operationProperties(
  name: BackendName,
  { required = false } = {},
): Promise<void> {
  const tf = await referenceTf();
  // Where the `cpu` backend is wrong and TensorFlow is right, only the former is corrected: so
  // TensorFlow checks these corrections.
  const removeCorrections = addCorrections(tf);
  const operations = operationsWith(next);
  const references = Object.entries(operations).map(
    ([operation, argsOf]) =>
      [
        operation,
        Array.from({ length: callCount }, () => referenceOf(tf, operation, argsOf()) ?? []).flat(),
      ] as const,
  );
  const rare = Object.entries(rareCalls).map(
    ([kind, calls]) =>
      [kind, calls.map(([each, ...args]) => referenceOf(tf, each, args)!)] as const,
  );
  // What is tested has all its repairs from `loadTensorFlow`.
  removeCorrections();
  const failure = await loadTensorFlow({ backend: name }).then(
    () => undefined,
    (error: unknown) =>
      error instanceof LockstepError && !required ? error : Promise.reject(error as Error),
  );
  describe(`operations on ${name}`, { skip: failure?.message ?? false }, () => {
    const counts = { values: 0, gradients: 0 };
    for (const [operation, calls] of references)
      it(`${operation} is either correct or rejected`, () => {
        assert.ok(calls.length > 0, 'the reference refuses every call');
        const problems = calls.flatMap((reference) => problemsOf(tf, reference, counts));
        if (problems.length > 0)
          assert.fail(`${problems.length} wrong:\n${problems.slice(0, 3).join('\n')}`);
      });
    for (const [kind, calls] of rare) it(`${kind} are correct`, () => assertCorrect(tf, calls));
    it('the fuzzer covers all operations, and most calls are accepted', (t) => {
      const isUnchecked = (operation: string): boolean =>
        Object.values(unchecked).some((pattern) => pattern.test(operation));
      assert.deepEqual(
        operationNames(tf).filter(
          (operation) => !Object.hasOwn(operations, operation) && !isUnchecked(operation),
        ),
        [],
      );
      const calls = references.flatMap(([, each]) => each);
      const slopeCount = calls.reduce((sum, { slopes }) => sum + slopes.length, 0);
      t.diagnostic(
        `${counts.values} of ${calls.length} values and ${counts.gradients} of ${slopeCount} gradients of ${references.length} operations`,
      );
      assert.ok(counts.values > 0.8 * calls.length && counts.gradients > 0.7 * slopeCount);
    });
  });
}
