import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inspect } from 'node:util';
import fc from 'fast-check';
import { LockstepError } from '../program/errors.ts';
import { checkRecipe } from './recipe-rules.ts';

const loss = (): never => assert.fail('rules never run a loss');

/** A recipe that keeps every rule and uses every optional field. */
function good(): Record<string, unknown> {
  return {
    name: 'my-recipe',
    batchSize: 64,
    epochs: 0.5,
    real: { shape: [28, 28, 1], range: [0, 1] },
    data: {
      image: { shape: [784], range: [0, 1] },
      label: { shape: [], dtype: 'int32', classes: 10 },
    },
    inputs: { z: { shape: [10], distribution: 'uniform' } },
    networks: { g: loss, d: loss },
    phases: [
      { name: 'critic', updates: 'd', repeat: 5, inputs: ['real', 'z', 'label'], loss },
      { name: 'maker', updates: 'g', inputs: ['z'], loss },
    ],
    optimizers: {
      g: { kind: 'adam', learningRate: 1e-4, beta1: 0, beta2: 0.9, epsilon: 1e-8, clipNorm: 1 },
      d: { kind: 'sgd', learningRate: 0.1, momentum: 0.9, clipNorm: 5 },
    },
    evaluations: [
      { name: 'test', inputs: ['image', 'label', 'z'], metrics: loss },
      { name: 'seen', split: 'train', inputs: ['real'], metrics: loss },
    ],
    describe: { input: 'image', features: 8, classes: 10, outputs: loss },
    generate: loss,
  };
}

/** A copy of `good()` with the value at a path exchanged; `undefined` removes it. */
function changed(path: readonly (string | number)[], value: unknown): unknown {
  const recipe = good();
  let inside = recipe as Record<string | number, unknown>;
  for (const key of path.slice(0, -1)) inside = inside[key] as Record<string | number, unknown>;
  const last = path.at(-1)!;
  if (value === undefined) delete inside[last];
  else inside[last] = value;
  return recipe;
}

function refusal(value: unknown): string {
  try {
    checkRecipe(value, 'Recipe x.mjs');
  } catch (error) {
    assert.ok(error instanceof LockstepError, String(error));
    assert.equal(error.code, 'recipe-invalid');
    return error.message;
  }
  return assert.fail('it was accepted');
}

const cases: readonly [path: (string | number)[], value: unknown, says: RegExp][] = [
  [['phases', 1, 'inputs'], undefined, /phases\[1\]\.inputs is missing\.$/],
  [['phases', 1, 'updates'], undefined, /phases\[1\]\.updates must be the name of a network/],
  [['name'], '../escape', /name must be 1 to 64 letters/],
  [['batchSize'], 1.5, /batchSize must be a whole number, not '1\.5'/],
  [['batchSize'], 0, /batchSize cannot be '0': expected number to be >=1/],
  [['epochs'], Infinity, /epochs cannot be 'Infinity'/],
  [['epochs'], '3', /epochs cannot be '3': expected number, received string/],
  [['real', 'range'], [1, 1], /real\.range must be two different numbers/],
  [['real', 'range'], [0], /real\.range /],
  [['real', 'shape', 0], -1, /real\.shape\[0\] cannot be '-1'/],
  [
    ['inputs', 'z', 'distribution'],
    'gaussian',
    /inputs\.z\.distribution cannot be 'gaussian': .*normal/,
  ],
  [
    ['inputs', 'tf'],
    { shape: [1], distribution: 'normal' },
    /inputs\.tf has a reserved name \(real, step, tf, networks\)/,
  ],
  [['networks', 'a/b'], loss, /networks\["a\/b"\] has a bad name/],
  [['networks', 'g'], 'dense', /networks\.g must be a function/],
  [['networks'], {}, /networks must name 1 to 32/],
  [['phases'], [], /phases must list at least 1, and has none\./],
  [
    ['phases', 0, 'updates'],
    'x',
    /phases\[0\]\.updates names no network: 'x' \(networks are g, d\)/,
  ],
  [
    ['phases', 0, 'updates'],
    ['g', 'x'],
    /phases\[0\]\.updates\[1\] names no network: 'x' \(networks are g, d\)/,
  ],
  [['phases', 0, 'updates'], ['g', 'g'], /phases\[0\]\.updates\[1\] names 'g' twice/],
  [
    ['phases', 0, 'updates'],
    [],
    /phases\[0\]\.updates must be the name of a network, or a list of names/,
  ],
  [['phases', 0, 'updates'], undefined, /phases\[0\]\.updates /],
  [['phases', 1, 'name'], 'critic', /phases\[1\]\.name 'critic' is used twice/],
  [
    ['phases', 0, 'inputs', 1],
    'y',
    /phases\[0\]\.inputs\[1\] names no input: 'y' \(inputs are real, image, label, step, z\)/,
  ],
  [['phases', 0, 'inputs', 1], 'real', /phases\[0\]\.inputs\[1\] names 'real' twice/],
  [['phases', 1, 'inputs'], [], /phases\[1\]\.inputs must name at least one/],
  [
    ['phases', 1, 'inputs'],
    ['step'],
    /phases\[1\]\.inputs must name at least one input with samples/,
  ],
  [['inputs', 'step'], { shape: [1], distribution: 'normal' }, /inputs\.step has a reserved name/],
  [['phases', 0, 'repeat'], 0, /phases\[0\]\.repeat cannot be '0'/],
  [['phases', 0, 'repeats'], 2, /phases\[0\] has a field that recipes do not have: 'repeats'/],
  [['phases', 0, 'every'], 0, /phases\[0\]\.every cannot be '0'/],
  [['phases', 0, 'from'], 1.5, /phases\[0\]\.from must be a whole number/],
  [['phases', 0, 'sameBatch'], true, /phases\[0\]\.sameBatch needs an earlier phase/],
  [
    ['phases', 1, 'sameBatch'],
    true,
    /phases\[1\]\.sameBatch applies only to a phase that reads data/,
  ],
  [
    ['phases'],
    [{ name: 'a', updates: 'd', inputs: ['z'], loss, from: 1 }],
    /phases must include a phase that runs in every step/,
  ],
  [
    ['phases'],
    [
      { name: 'a', updates: 'd', inputs: ['real'], loss, every: 2 },
      { name: 'b', updates: 'd', inputs: ['real'], loss, every: 3, sameBatch: true },
      { name: 'c', updates: 'g', inputs: ['z'], loss },
    ],
    /phases\[1\]\.sameBatch shares a batch among 'a', 'b', so one of them must run whenever/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'linear', warmupSteps: 2, holdSteps: 3, steps: 5 },
    /schedule\.steps must be more than warmupSteps and holdSteps/,
  ],
  [['gridRows'], 65, /gridRows cannot be '65'/],
  [['phases', 0, 'loss'], undefined, /phases\[0\]\.loss must be a function/],
  [['optimizers', 'g'], undefined, /optimizers\.g is missing: every network needs an optimizer/],
  [['optimizers', 'h'], { kind: 'sgd', learningRate: 1 }, /optimizers\.h belongs to no network/],
  [['optimizers', 'g', 'kind'], 'lion', /optimizers\.g\.kind cannot be 'lion': .*adam.*sgd/],
  [
    ['optimizers', 'g', 'learningRate'],
    0,
    /optimizers\.g\.learningRate must be a float32 number above 0, not '0'/,
  ],
  [['optimizers', 'g', 'learningRate'], NaN, /optimizers\.g\.learningRate cannot be 'NaN'/],
  [
    ['optimizers', 'g', 'learningRate'],
    1e39,
    /optimizers\.g\.learningRate must be a float32 number above 0, not '1e\+39'/,
  ],
  [['optimizers', 'g', 'clipNorm'], -1, /optimizers\.g\.clipNorm must be .* above 0, not '-1'/],
  [
    ['spectralNormalization'],
    ['x'],
    /spectralNormalization names no network: 'x' \(networks are g, d\)/,
  ],
  [
    ['optimizers', 'g', 'average'],
    { decay: 1 },
    /optimizers\.g\.average\.decay must be a float32 number at least 0 and below 1, not '1'/,
  ],
  [
    ['optimizers', 'g', 'beta1'],
    1,
    /optimizers\.g\.beta1 must be a float32 number at least 0 and below 1, not '1'/,
  ],
  [
    ['optimizers', 'g', 'beta2'],
    0.99999999999,
    /optimizers\.g\.beta2 must be .*, not '0\.99999999999'/,
  ],
  [['optimizers', 'g', 'epsilon'], 1e-60, /optimizers\.g\.epsilon must be .* above 0, not '1e-60'/],
  [['optimizers', 'g', 'clipValue'], 0, /optimizers\.g\.clipValue must be .* above 0, not '0'/],
  [['optimizers', 'g', 'schedule'], 'cosine', /optimizers\.g\.schedule cannot be 'cosine': /],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'exponential' },
    /optimizers\.g\.schedule\.kind cannot be 'exponential': .*cosine/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'step', factor: 0.5 },
    /optimizers\.g\.schedule\.every is missing/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'linear', steps: 5, to: 2 },
    /schedule\.to must be .* from 0 to 1, not '2'/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'linear', steps: 5, warmupSteps: 5 },
    /schedule\.steps must be more than warmupSteps/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'step', every: 0.5, factor: 0.5 },
    /schedule\.every must be a whole number/,
  ],
  [
    ['optimizers', 'g', 'schedule'],
    { kind: 'constant', steps: 5 },
    /schedule has a field that recipes do not have: 'steps'/,
  ],
  [
    ['optimizers', 'g', 'reduceOnPlateau'],
    { metric: 'foo' },
    /reduceOnPlateau\.metric must be a metric .* or end with :min or :max, not 'foo'/,
  ],
  [
    ['optimizers', 'g', 'reduceOnPlateau'],
    { metric: 'loss', factor: 1 },
    /reduceOnPlateau\.factor must be .* below 1, not '1'/,
  ],
  [
    ['optimizers', 'd'],
    { kind: 'adamw', learningRate: 1, weightDecay: -1 },
    /optimizers\.d\.weightDecay must be .* at least 0, not '-1'/,
  ],
  [
    ['optimizers', 'd'],
    { kind: 'rmsprop', learningRate: 1, decay: 1 },
    /optimizers\.d\.decay must be .* below 1, not '1'/,
  ],
  [
    ['optimizers', 'd'],
    { kind: 'sgd', learningRate: 1, clipNorm: 1, clipValue: 1 },
    /d\.clipValue cannot be used with clipNorm/,
  ],
  [['optimizers', 'd', 'momentum'], -0.1, /optimizers\.d\.momentum must be .*, not '-0\.1'/],
  [
    ['optimizers', 'd', 'beta1'],
    0.5,
    /optimizers\.d has a field that recipes do not have: 'beta1'/,
  ],
  [['optimizers', 'd', 'momentum'], NaN, /optimizers\.d\.momentum cannot be 'NaN'/],
  [
    ['evaluations', 0, 'split'],
    'valid',
    /evaluations\[0\]\.split cannot be 'valid': .*train.*test/,
  ],
  [['evaluations', 0, 'metrics'], undefined, /evaluations\[0\]\.metrics must be a function/],
  [
    ['evaluations', 0, 'inputs'],
    ['z'],
    /evaluations\[0\]\.inputs must name 'real' or a field of data/,
  ],
  [
    ['evaluations', 0, 'inputs', 2],
    'step',
    /evaluations\[0\]\.inputs\[2\] names no input: 'step' \(inputs are real, image, label, z\)/,
  ],
  [['evaluations', 1, 'name'], 'test', /evaluations\[1\]\.name 'test' is used twice/],
  [
    ['describe', 'input'],
    'label',
    /describe\.input must name a field of images: 'label' must be a field of data with a range, or 'real'/,
  ],
  [['describe', 'classes'], 1, /describe\.classes cannot be '1'/],
  [['generate'], 1, /generate must be a function/],
  [
    ['data', 'image'],
    { shape: [784] },
    /data\.image must have a range \(for bytes\) or a dtype \(for numbers\)/,
  ],
  [['data', 'image', 'dtype'], 'int32', /data\.image must have a range .* or a dtype/],
  [['data', 'image', 'classes'], 10, /data\.image has classes, which only dtype int32 can have/],
  [['data', 'label', 'dtype'], 'int64', /data\.label\.dtype cannot be 'int64': .*int32.*float32/],
  [['data', 'label', 'classes'], 0, /data\.label\.classes cannot be '0'/],
  [['data', 'label', 'classed'], 10, /data\.label has a field that recipes do not have: 'classed'/],
  [['data', 'z'], { shape: [], dtype: 'int32' }, /data\.z has the same name as one of the inputs/],
  [['data', 'real'], { shape: [], dtype: 'int32' }, /data\.real has a reserved name/],
  [['extra'], 1, /the default export has a field that recipes do not have: 'extra'/],
];

describe('recipe validation', () => {
  test('returns a valid recipe unchanged', () => {
    const recipe = good();
    assert.equal(checkRecipe(recipe, 'x'), recipe);
  });

  for (const [path, value, says] of cases) {
    test(`refuses ${path.join('.')} = ${inspect(value)}`, () => {
      const sentence = refusal(changed(path, value));
      assert.match(sentence, /^Recipe x\.mjs: /);
      assert.match(sentence, says);
    });
  }

  test('requires generate.continues to name a token field', () => {
    const { real: _, describe: __, evaluations: ___, ...rest } = good();
    const recipe = (generate: unknown, dtype = 'int32') => ({
      ...rest,
      phases: [{ name: 'only', updates: 'd', inputs: ['tokens'], loss }],
      data: { tokens: { shape: [9], dtype, ...(dtype === 'int32' ? { classes: 256 } : {}) } },
      generate,
    });
    const written = { continues: 'tokens', context: 8, logits: loss };
    checkRecipe(recipe(written), 'x');
    assert.match(refusal(recipe({ ...written, context: 0 })), /generate.context cannot be '0'/);
    assert.match(
      refusal(recipe({ ...written, logits: undefined })),
      /generate.logits must be a function/,
    );
    assert.match(
      refusal(recipe({ ...written, continues: 'text' })),
      /generate.continues must name a field of tokens: 'text'/,
    );
    assert.match(
      refusal(recipe(written, 'float32')),
      /generate.continues must name a field of tokens: 'tokens'/,
    );
  });

  test('allows omitting real, data and generate, but images need a format field', () => {
    const {
      real: _,
      data: __,
      generate: ___,
      evaluations: ____,
      describe: _____,
      ...rest
    } = good();
    const label = { label: { shape: [], dtype: 'int32' } };
    const phases = [{ name: 'only', updates: 'd', inputs: ['label'], loss }];
    checkRecipe({ ...rest, phases, data: label }, 'x');
    assert.match(
      refusal({ ...rest, phases, data: label, generate: loss }),
      /generate needs the shape of a sample: declare real, or a field of data with a range/,
    );
    checkRecipe(
      { ...rest, phases, data: { ...label, image: { shape: [4], range: [0, 1] } }, generate: loss },
      'x',
    );
  });

  test('a network named like a built-in property of objects still needs its optimizer', () => {
    assert.match(
      refusal(changed(['networks', 'toString'], loss)),
      /optimizers\.toString is missing/,
    );
  });

  test('rejects any non-recipe value with one short message', () => {
    fc.assert(
      fc.property(fc.anything(), (value) => {
        assert.ok(refusal(value).length < 1000);
      }),
    );
  });

  test('never crashes on an arbitrary value in any field', () => {
    const paths = cases.map(([path]) => path);
    fc.assert(
      fc.property(fc.constantFrom(...paths), fc.anything(), (path, value) => {
        try {
          checkRecipe(changed(path, value), 'x');
        } catch (error) {
          assert.ok(error instanceof LockstepError, String(error));
          assert.ok(error.message.length < 1000, error.message);
        }
      }),
    );
  });
});

describe('the defaults of a recipe', () => {
  test('a single phase updates all networks, and reads all inputs, as evaluations do', () => {
    const evaluations = [{ metrics: loss }, { split: 'train', metrics: loss }];
    const short = { ...good(), name: undefined, phases: [{ loss }], evaluations };
    const inputs = ['real', 'image', 'label', 'z'];
    assert.deepEqual(checkRecipe(short, 'Recipe'), {
      ...short,
      name: 'g',
      phases: [{ name: 'g', updates: ['g', 'd'], inputs, loss }],
      evaluations: [
        { name: 'test', inputs, metrics: loss },
        { name: 'train', split: 'train', inputs, metrics: loss },
      ],
    });
  });

  test('a phase is named after its network, and a recipe needs no random inputs', () => {
    const phases = ['d', 'g'].map((updates) => ({ updates, inputs: ['real'], loss }));
    const recipe = checkRecipe({ ...good(), inputs: undefined, phases, evaluations: [] }, 'Recipe');
    assert.deepEqual([recipe.inputs, recipe.phases.map(({ name }) => name)], [{}, ['d', 'g']]);
  });
});
