/**
 * Random programs of TensorFlow.js, compiled as phases on `jit`. Their results and gradients are those
 * of an untouched TensorFlow.js on `cpu`, and have the same bits with threads, with joined shards and
 * in buckets.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { describe, it } from 'node:test';
import { compileFunction } from 'node:vm';
import { elementCount, foldSums, sequence, type Tensor, type Tf, uniform } from '@lockstep/shared';
import {
  loadBackend,
  type InPlaceSum,
  type PhaseFunction,
  type PhaseInputs,
  useRepairs,
} from '../../packages/tensorflow/src/index.ts';
import { isLong } from '../support/form.ts';
import { seed } from '../support/seed.ts';
import {
  type Disturb,
  type Program,
  type ProgramOptions,
  randomProgram,
  runProgram,
  showProgram,
  type Variable,
} from './random-programs.ts';
import { withThreads } from '../support/watch-passes.ts';

/** A second TensorFlow.js. It has a global object of its own, and so none of Lockstep's repairs. */
async function loadUntouched(): Promise<Tf> {
  const require = createRequire(import.meta.url);
  const source = readFileSync(require.resolve('@tensorflow/tfjs/dist/tf.es2017.js'), 'utf8');
  const untouched = {} as Tf;
  compileFunction(source, ['exports', 'module', 'window', 'require'])(untouched, {}, {}, require);
  untouched.enableProdMode();
  await untouched.setBackend('cpu');
  return untouched;
}

const { backend } = await loadBackend('jit', undefined);
const { tf } = backend;
useRepairs(tf);
const cpu = await loadUntouched();

type Values = readonly (readonly [Variable, number[]])[];
const draw = (variables: readonly Variable[]): Values =>
  variables.map((each) => [each, Array.from({ length: elementCount(each.shape) }, each.draw)]);

/** The inputs of a phase for each shard. All share their weights. */
function tensorsOf(on: Tf, weights: Values, shards: readonly Values[]): PhaseInputs[] {
  const named = (values: Values) =>
    values.map(
      ([{ name, shape, dtype }, all]) => [name, on.tensor(all, [...shape], dtype)] as const,
    );
  const net = named(weights).map(([, tensor]) => tensor);
  return shards.map((inputs) => ({ weights: { net }, inputs: Object.fromEntries(named(inputs)) }));
}

/** With `hasResults`, the program's results are the metrics, and so have to be in memory. */
function phaseOf(on: Tf, program: Program, hasResults: boolean, disturb?: Disturb): PhaseFunction {
  return ({ weights, inputs }) => {
    const net = [...weights['net']!];
    const scope = new Map([
      ...program.weights.map((each, index) => [each, net[index]!] as const),
      ...program.inputs.map((each) => [each, inputs[each.name]!] as const),
    ]);
    let kept: Tensor[] = [];
    const forward = (): Tensor => {
      const { loss, results } = runProgram(on, program, scope, disturb);
      if (hasResults) kept = results.map((each) => on.keep(each.clone()));
      return loss;
    };
    const { value, grads } = on.engine().gradients(forward, net, on.scalar(1));
    const metrics = kept.map((each, index) => [program.outputs[index]![0].name, each.clone()]);
    on.dispose(kept);
    return {
      gradient: on.concat(
        net.map((each, index) => on.reshape(grads[index] ?? on.zerosLike(each), [-1])),
      ),
      loss: value,
      metrics: Object.fromEntries(metrics) as Record<string, Tensor>,
    };
  };
}

const read = (tensor: Tensor): Float32Array => tensor.dataSync<'float32'>().slice();

/** The results by their names, the whole gradient, and that of each weight. */
type Outcome = Record<string, Float32Array>;

function outcomeOf(on: Tf, phase: PhaseFunction, weights: Values, inputs: Values): Outcome {
  const outcome: Outcome = {};
  on.tidy(() => {
    const { gradient, metrics } = phase(tensorsOf(on, weights, [inputs])[0]!);
    for (const [name, tensor] of Object.entries(metrics)) outcome[name] = read(tensor);
    const flat = read(gradient);
    let end = 0;
    for (const [{ name }, { length }] of weights)
      outcome[`the gradient of ${name}`] = flat.subarray(end, (end += length));
    outcome['the gradient'] = flat;
  });
  return outcome;
}

/** `tolerance` is relative to the largest element of each array, or to 1. */
function findDifference(found: Outcome, wanted: Outcome, tolerance: number): string | undefined {
  for (const [name, values] of Object.entries(wanted)) {
    const own = found[name]!;
    if (own.length !== values.length)
      return `${name} has ${own.length} elements, not ${values.length}`;
    const bound = tolerance * values.reduce((most, each) => Math.max(most, Math.abs(each)), 1);
    const at = values.findIndex((each, index) => !(Math.abs(each - own[index]!) <= bound));
    if (at !== -1) return `${name} is ${own[at]} at ${at}, not ${values[at]}`;
  }
  return undefined;
}

const tolerance = 2e-4;

/**
 * Whether errors as small as those of rounding change the reference's own outcome, as they do next to
 * a kink or after a cancellation. No backend is then wrong.
 */
function isIllConditioned(
  outcomeWith: (disturb?: Disturb) => Outcome,
  next: () => number,
): boolean {
  const disturb: Disturb = (tensor) => {
    const errors = read(tensor).map((each) => 2e-6 * (next() - 0.5) * (0.1 + Math.abs(each)));
    return cpu.add(tensor, cpu.tensor(errors, tensor.shape));
  };
  const wanted = outcomeWith();
  for (let trial = 0; trial < 12; trial += 1)
    if (findDifference(outcomeWith(disturb), wanted, tolerance / 2) !== undefined) return true;
  return false;
}

function assertSameBits(found: Float32Array, wanted: Float32Array, what: string): void {
  assert.equal(found.length, wanted.length, what);
  const at = wanted.findIndex((each, index) => !Object.is(each, found[index]));
  assert.ok(at === -1, `${what}, element ${at} is ${found[at]}, not ${wanted[at]}`);
}

/** Adds the gradients of shards in their tree. */
const addShards = (flats: readonly Float32Array[]): Float32Array =>
  foldSums(
    flats.map((flat, index) => ({ node: { level: 0, index }, flat })),
    flats.length,
    (left, right) => left.map((each, at) => each + right[at]!),
  );

/** Writes the gradients of the embeddings, which come as rows, into the sum. */
function withTables({ flat, tables }: InPlaceSum): Float32Array {
  for (const { start, end, addends } of tables) {
    const ofShards = addends.map(({ values, rows }) => {
      const table = new Float32Array(end - start);
      const width = values.length / rows.length;
      values.forEach(
        (each, at) => (table[rows[Math.floor(at / width)]! * width + (at % width)]! += each),
      );
      return table;
    });
    flat.set(addShards(ofShards), start);
  }
  return flat;
}

/** `wanted`: the gradient of the first shard, from one thread. */
function assertFormsAgree(
  program: Program,
  weights: Values,
  shards: readonly Values[],
  wanted: Float32Array,
): void {
  const phase = withThreads(backend, 3).compile(phaseOf(tf, program, false));
  tf.tidy(() => {
    const all = tensorsOf(tf, weights, shards);
    const singles = all.map((inputs) => read(phase(inputs).gradient));
    assertSameBits(singles[0]!, wanted, 'with threads, and without the results');
    const joinedPass = phase.inPlace!(all[0]!)!.compile(all.length)(
      all.map(({ inputs }) => inputs),
    );
    // Generated code cannot use an array that V8 may move, as it does short ones.
    const joined = joinedPass.finish(
      all[0]!.weights,
      (length) => new Float32Array(new ArrayBuffer(4 * length)),
    );
    assertSameBits(withTables(joined), addShards(singles), 'with joined shards');
    joinedPass.close();
    const stages = phase.inStages!(all[0]!, { cut: 'buckets' });
    const pass = stages.begin(all[0]!);
    const inBuckets = new Float32Array(wanted.length).fill(NaN);
    for (const { start } of stages.order) inBuckets.set(read(pass.next()[0]!), start);
    pass.close();
    stages.close();
    assertSameBits(inBuckets, wanted, 'in buckets');
  });
  phase.close!();
}

/** Makes a program, its weights and its shards, and names it in any failure of `check`. */
function withProgram<T>(
  index: number,
  options: Omit<ProgramOptions, 'next'>,
  check: (program: Program, weights: Values, shards: readonly Values[], next: () => number) => T,
): T {
  const words = sequence(seed, Number(options.isExact), index, options.mostElements);
  const next = (): number => uniform(words);
  const program = randomProgram(tf, { ...options, next });
  const weights = draw(program.weights);
  const shards = Array.from({ length: 2 + (index % 3) }, () => draw(program.inputs));
  try {
    return check(program, weights, shards, next);
  } catch (cause) {
    throw new Error(`Program ${index}: ${(cause as Error).message}\n${showProgram(program)}`, {
      cause,
    });
  }
}

/** Returns the outcome of the first shard on `jit`, whose gradient all other forms must repeat. */
function checkedOutcome(program: Program, weights: Values, shards: readonly Values[]): Outcome {
  const phase = backend.compile(phaseOf(tf, program, true));
  const found = outcomeOf(tf, phase, weights, shards[0]!);
  assert.equal(phase.obstacle!(), undefined, 'it ran eagerly');
  phase.close!();
  assertFormsAgree(program, weights, shards, found['the gradient']!);
  return found;
}

/** Returns whether the reference could judge the program. */
function compareWithCpu(index: number, isExact: boolean): boolean {
  const mostElements = index % 5 === 4 ? 4000 : 800;
  return withProgram(index, { isExact, mostElements }, (program, weights, shards, next) => {
    const referenceWith = (disturb?: Disturb): Outcome =>
      outcomeOf(cpu, phaseOf(cpu, program, true, disturb), weights, shards[0]!);
    const found = checkedOutcome(program, weights, shards);
    const difference = findDifference(found, referenceWith(), tolerance);
    assert.ok(
      difference === undefined || (!isExact && isIllConditioned(referenceWith, next)),
      difference,
    );
    return difference === undefined;
  });
}

describe('random programs on jit', () => {
  it('have a reference that Lockstep has not repaired', () => {
    assert.notEqual(cpu.engine(), tf.engine());
    assert.notEqual(cpu.getGradient('Tile'), tf.getGradient('Tile'));
    assert.equal(cpu.getBackend(), 'cpu');
  });

  const count = 15;
  for (let first = 0; first < (isLong ? 30 : 1) * count; first += count)
    for (const isExact of [false, true])
      it(`${first} to ${first + count - 1}, ${isExact ? 'with ties' : 'with smooth numbers'}, agree with cpu and with themselves`, () => {
        const judged = Array.from({ length: count }, (_, at) =>
          compareWithCpu(first + at, isExact),
        );
        assert.ok(judged.filter(Boolean).length >= 0.8 * count, 'too many are ill-conditioned');
      });

  // The compiler shares only much work among threads. `cpu` would take minutes for it.
  for (let first = 0; first < (isLong ? 20 : 1) * 6; first += 6)
    it(`${first} to ${first + 5}, with large tensors, agree with themselves`, () => {
      for (let index = first; index < first + 6; index += 1)
        withProgram(index, { isExact: false, mostElements: 100_000 }, checkedOutcome);
    });
});
