/**
 * Random losses. Each that is proved to be a mean must have the same gradient whole and in shards.
 * If it is clipped in one pass, a sample's gradient must not depend on its place or on other samples.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { isLong } from '../support/form.ts';
import {
  areClose,
  type Context,
  eager,
  openRecipe,
  recipeOf,
  rowsOf,
  sliceRows,
  tf,
} from './split-batches.ts';

const fuzzSeed = Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1) % 10_000;

/** Makes the same choices for every number of samples. Sizes are those of batches and shards too. */
function createChoices(seed: number, n: number) {
  let state = Math.imul(seed, 2_654_435_761);
  function below(count: number): number {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * count);
  }
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)]!;
  const size = (): number => pick([1, 2, 4, n, n, 2 * n, Math.ceil(n / 2)]);
  return { below, pick, size, flip: () => below(2) > 0 };
}

type Choices = ReturnType<typeof createChoices>;
type Operation = (a: Tensor, b: Tensor, axis: number) => Tensor;

/** TF.js does not check every argument, and would read other memory. */
function checked(isValid: boolean): typeof tf {
  if (!isValid) throw new Error('the shapes do not fit');
  return tf;
}

const along = <Value>({ shape }: Tensor, axis: number, value: Value, others: Value): Value[] =>
  shape.map((_, at) => (at === axis ? value : others));

function arithmetic({ pick, size, flip }: Choices, { mask, n }: Context): Operation[] {
  const count = (): Tensor => pick([mask, mask.max(1), mask.add(1)]).sum();
  return [
    (a) => a.tanh(),
    (a) => a.square(),
    (a, b) => a.add(b),
    (a, b) => a.mul(b),
    (a, b) => a.div(b.square().add(1)),
    (a, b) => a.div(b.abs().sum()),
    (a) => a.sum().div(count()),
    (a) => a.sum().div(count().maximum(pick([1, 20]))),
    (a) => a.div(count().add(pick([1e-8, 1]))),
    (a) => a.sum().div(count().clipByValue(pick([1, 20]), pick([25, Infinity]))),
    (a, b) => tf.divNoNan(flip() ? a : a.sum(), flip() ? count() : b),
    (a) => a.mean().div(mask.mean()),
    (a, b) => a.maximum(b),
    (a, b) => tf.where(a.greater(0), a, b),
    (a) => a.mul(size()),
    (a) => a.div(size()),
    (a) => a.add(size()),
    (a, b) => (flip() ? tf.onesLike(a) : tf.zerosLike(a)).add(b),
    (a, _, axis) => a.sum(axis, flip()),
    (a, _, axis) => a.mean(axis, flip()),
    (a, _, axis) => a.max(axis, flip()),
    (a) => (flip() ? a.sum() : a.mean()),
    (a, _, axis) => a.cumsum(axis),
    (a) => a.softmax(),
    (a, b) => checked(a.rank > 1 && b.rank > 1).matMul(a, b, flip(), flip()),
    (a) => tf.conv1d(a as never, tf.ones([2, a.shape.at(-1)!, 2]) as never, 1, 'same'),
    (a, _, axis) => {
      const ramp = tf.range(0, a.shape[axis]!).mod(pick([2, 4, n, 99]));
      return a.mul(ramp.reshape(along(a, axis, -1, 1)));
    },
    (a, _, axis) => {
      const gradFunc = pick<(dy: Tensor) => Tensor>([
        (dy) => dy.neg(),
        (dy) => dy.mul(n),
        (dy) => dy.mul(50).tanh(),
        (dy) => dy.sub(dy.mean(axis, true)),
        (dy) => dy.reverse(axis),
      ]);
      return tf.customGrad((x) => ({ value: (x as Tensor).mul(1), gradFunc }))(a);
    },
  ];
}

function movements({ pick, size, flip }: Choices, { label, z, n }: Context): Operation[] {
  const permutations = [
    [1, 0, 2],
    [0, 2, 1],
    [2, 0, 1],
  ];
  const indices = (): Tensor =>
    pick([tf.tensor([0, 1], [2], 'int32'), tf.zeros([n], 'int32'), z.greater(0).toInt()]);
  return [
    (a) => a.reshape(pick([[-1], [-1, size()], [size(), -1], [size(), -1, size()]])),
    (a, b, axis) => {
      const row = tf.range(1, 3).reshape(along(a, axis, -1, 1));
      const pairs = tf.stack([a, a], axis);
      const shape = pick([[-1], [-1, size()], [size(), -1], [2, -1, 2]]);
      const weights = tf.onesLike(pairs).mul(row.expandDims(-1)).reshape(shape);
      return flip() ? weights : weights.mul(tf.concat([a, b]).reshape(shape));
    },
    (a) => a.transpose(a.rank === 3 ? pick(permutations) : undefined),
    (a, _, axis) => a.reverse(axis),
    (a, b, axis) => tf.concat([a, pick([b, a.square(), tf.onesLike(a)])], axis),
    (a, _, axis) => tf.stack([a, a.tanh()], axis),
    (a, b, axis) => tf.concat([tf.zerosLike(a), tf.onesLike(a)], axis).mul(b),
    (a, _, axis) => pick(tf.split(a, 2, axis)),
    (a, _, axis) => tf.unstack(a, axis)[0]!,
    (a, _, axis) => a.tile(along(a, axis, size(), 1)),
    (a, _, axis) => {
      const [begin, length] = [pick([0, size()]), pick([-1, size()])];
      const { slice } = checked(begin + Math.max(1, length) <= a.shape[axis]!);
      return slice(a, along(a, axis, begin, 0), along(a, axis, length, -1));
    },
    (a, _, axis) => {
      const [first, second] = [size(), size()];
      const rest = a.shape[axis]! - first - second;
      return pick(checked(rest > 0).split(a, [first, second, rest], axis));
    },
    (a) => tf.stridedSlice(a, [pick([0, 0, 1, n])], [pick([a.shape[0], n])], [pick([1, 2])]),
    (a, _, axis) =>
      a.pad(along<[number, number]>(a, axis, [pick([0, size()]), pick([0, size()])], [0, 0])),
    (a, _, axis) => checked(a.shape[axis]! > 1).gather(a, indices(), axis),
    (a) => checked(a.shape[1]! > 1).gather(a, z.greater(0).toInt(), 1, 1),
    (a) => {
      const width = flip() ? 4 : 2;
      const starts = tf.range(0, width * n, width, 'int32');
      return checked(a.size > width * n - 1).gather(a.flatten(), starts.add(label));
    },
  ];
}

function randomLoss(seed: number, context: Context): Tensor {
  const { x, z, kernel, n } = context;
  const choices = createChoices(seed, n);
  const { below, pick } = choices;
  const operations = [...arithmetic(choices, context), ...movements(choices, context)];
  const shared = kernel.sum(1);
  const pool = [x, z, shared, x.mul(shared)];
  for (let left = 1 + below(6); left > 0; left -= 1) {
    const a = below(3) > 0 ? pool.at(-1)! : pick(pool);
    const axis = below(Math.max(1, a.rank));
    const made = pick(operations)(a.rank === 0 ? a.reshape([1]) : a, pick(pool), axis);
    checked(made.size > 0 && made.size < 50_000 && made.rank <= 4);
    pool.push(made);
  }
  const last = pool.at(-1)!;
  return pick<() => Tensor>([
    () => last.mean(),
    () => last.add(0.3).sin().mean(),
    () => last.sum().div(n),
    () => last.sum(),
  ])();
}

/** A phase must use every weight. A factor, unlike a summand, suits every kind of mean. */
const factorOf = ({ net }: Context): Tensor =>
  tf.addN(Object.values(net.weights).map((each) => each.mean())).add(2);

async function compareShards(programs: number, isSum: boolean): Promise<void> {
  const splits = [
    [8, 4],
    [8, 2],
    [4, 4],
    [16, 4],
    [10, 4],
  ] as const;
  let seed = 0;
  const { prove, compute } = await openRecipe(
    recipeOf((context) => randomLoss(seed, context).mul(factorOf(context))),
    { isSum },
  );
  let compared = 0;
  for (let program = 0; program < programs; program += 1) {
    seed = fuzzSeed * programs + program;
    const [batchSize, shardCount] = splits[program % splits.length]!;
    if (Object.values(prove(batchSize, shardCount).obstacles).some(Boolean)) continue;
    const rows = rowsOf(batchSize);
    // TF.js lacks the gradients of some operations.
    const whole = await compute(eager, rows, 1).catch(() => undefined);
    if (whole === undefined || ![whole.loss, ...whole.gradient].every(Number.isFinite)) continue;
    const split = await compute(eager, rows, shardCount);
    assert.ok(areClose([split.loss], [whole.loss]), `the loss of program ${seed}`);
    assert.ok(areClose(split.gradient, whole.gradient), `the gradient of program ${seed}`);
    compared += 1;
  }
  assert.ok(compared > programs / (isSum ? 20 : 10), `only ${compared} programs were proved`);
}

test('a random loss that is proved to be a mean has the same gradient in shards', () =>
  compareShards(isLong ? 20_000 : 750, false));

test('a random loss that is proved to be a sum has the same gradient in shards', () =>
  compareShards(isLong ? 10_000 : 250, true));

test('a random sum of two metrics that is proved has the same value in shards', async () => {
  const programs = isLong ? 10_000 : 200;
  let seed = 0;
  function loss(context: Context): Tensor {
    const masked = context.y.mul(context.mask).sum().div(context.mask.sum().maximum(20));
    return randomLoss(seed, context).sub(masked).mul(factorOf(context));
  }
  const { prove, compute } = await openRecipe(recipeOf(loss));
  let compared = 0;
  for (let program = 0; program < programs; program += 1) {
    seed = fuzzSeed * programs + program;
    const [batchSize, shardCount] = program % 2 === 0 ? [10, 4] : [4, 4];
    if (Object.values(prove(batchSize, shardCount, true).obstacles).some(Boolean)) continue;
    const whole = await compute(eager, rowsOf(batchSize), 1).catch(() => undefined);
    if (whole === undefined || !Number.isFinite(whole.loss)) continue;
    const { evaluation } = await compute(eager, rowsOf(batchSize), shardCount, true);
    assert.ok(areClose([evaluation['loss']!], [whole.loss]), `the metric of program ${seed}`);
    compared += 1;
  }
  assert.ok(compared > programs / 10, `only ${compared} programs were proved`);
});

test('a random loss that is clipped in one pass gives each sample its own gradient', async () => {
  const programs = isLong ? 10_000 : 300;
  let seed = 0;
  function loss(context: Context): Tensor {
    const x = context.net(context.x).matMul(tf.range(0, 12).sin().reshape([3, 4]));
    return randomLoss(seed, { ...context, x, kernel: tf.range(0, 24).cos().reshape([4, 6]) });
  }
  const { normsInOnePass } = await openRecipe(recipeOf(loss), { isPrivate: true });
  let compared = 0;
  for (let program = 0; program < programs; program += 1) {
    seed = fuzzSeed * programs + program;
    const size = [2, 4, 5, 8][program % 4]!;
    // Both have all samples but the first and the last, in other places.
    const parts = [0, 1].map((first) =>
      sliceRows(rowsOf(size + 1), first / (size + 1), (first + size) / (size + 1)),
    );
    const [before, after] = normsInOnePass(parts) ?? [];
    if (!before?.every(Number.isFinite) || !after?.every(Number.isFinite)) continue;
    assert.ok(areClose(before.slice(1), after.slice(0, -1)), `the norms of program ${seed}`);
    compared += 1;
  }
  assert.ok(compared > programs / 20, `only ${compared} programs were proved`);
});
