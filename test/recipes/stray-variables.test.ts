/** A recipe's step reads only the variables of its own networks, and constants that are the same in each run. */
import assert from 'node:assert/strict';
import { access, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { loadRecipe } from '@lockstep/models/core';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { refusal, startRun, temporaryDirectory } from '../support/harness.ts';
import { trainBare, trainHere } from '../support/here.ts';
import { predictImages, writeImagePairs } from '../support/image-pairs.ts';
import { jit } from '../support/numerics.ts';

interface Parts {
  readonly top?: string;
  readonly loss?: string;
  readonly critic?: string;
  /** Whether the network's function builds the critic. */
  readonly isBuiltLate?: boolean;
}

/** Starts a worker's computations for a file that builds its models at the top. */
async function start(t: TestContext, parts: Parts) {
  const { top = '', loss = 'networks.critic(y)', critic = 'stack(dense())' } = parts;
  const file = join(await temporaryDirectory(t), 'recipe.mjs');
  await writeFile(
    file,
    `import * as tf from '@tensorflow/tfjs';
const dense = () => tf.layers.dense({ units: 2 });
function stack(...layers) {
  const inputs = tf.input({ shape: [2] });
  return tf.model({ inputs, outputs: layers.reduce((x, layer) => layer.apply(x), inputs) });
}
class Holder extends tf.layers.Layer {
  static className = 'Holder';
  inner = tf.layers.dense({ units: 2, kernelInitializer: 'ones' });
  build(shape) { this.inner.build(shape); }
  call([x]) { return this.inner.apply(x); }
}
const shared = dense();
const actor = stack(shared);
${top} const critic = ${critic};
const temperature = tf.variable(tf.scalar(2));
const sgd = { kind: 'sgd', learningRate: 1 };
export default {
  name: 'mine', batchSize: 4, epochs: 1, data: { x: { shape: [2], dtype: 'float32' } },
  networks: { actor: () => actor, critic: () => ${parts.isBuiltLate ? critic : 'critic'} }, optimizers: { actor: sgd, critic: sgd },
  phases: [{ name: 'act', updates: 'actor', inputs: ['x'], loss({ networks, x }) { const y = networks.actor(x); return tf.mean(${loss}); } }],
};`,
  );
  const backend = await jit();
  const { recipe } = await loadRecipe(file);
  const compute = await createCompute({
    backend,
    recipe,
    run: { seed: 1, batchSize: 4, shardCount: 1 },
  });
  let warnings = '';
  const fingerprint = await compute
    .fingerprint(({ reason }) => (warnings = reason))
    .finally(() => compute.dispose());
  return { warnings, fingerprint };
}

const matrix = 'tf.tensor([[1, 2], [3, 4]])';
const teacher = (settings: string): string =>
  `const teacher = stack(tf.layers.dense({ units: 2, useBias: false, ${settings} }));`;
/** A critic that ends in a layer which computes this from `x`. */
const ending = (expression: string, fields = ''): string =>
  `stack(dense(), new (class extends tf.layers.Layer { static className = 'Own'; ${fields} call([x]) { return ${expression}; } })({}))`;

describe('a recipe whose file builds its models', () => {
  test('trains if its loss calls the networks that it is given', async (t) =>
    assert.equal((await start(t, {})).warnings, ''));

  for (const [what, top, use, plain] of [
    [
      'a frozen variable',
      `const fixed = tf.variable(${matrix}, false);`,
      'y.matMul(fixed)',
      matrix,
    ],
    [
      'a frozen teacher',
      teacher("kernelInitializer: 'ones', trainable: false"),
      'teacher.apply(y)',
      'tf.ones([2, 2])',
    ],
    [
      'a teacher with loaded weights',
      `${teacher('')} teacher.setWeights([${matrix}]);`,
      'teacher.apply(y)',
      matrix,
    ],
  ])
    test(`computes with ${what} as with a tensor`, async (t) => {
      const wanted = await start(t, { loss: `y.matMul(${plain})` });
      assert.deepEqual(await start(t, { top: top!, loss: use! }), wanted);
    });

  test('draws the same random constants whenever it is loaded, for losses and as inputs', async (t) => {
    const { random } = Math;
    const top = 'const drawn = tf.randomNormal([4, 2]).add(Math.random());';
    for (const loss of [
      'networks.critic(y).mul(drawn.sum(0))',
      'y.add(networks.critic(drawn).sum(0))',
    ])
      assert.deepEqual(await start(t, { top, loss }), await start(t, { top, loss }));
    assert.equal(Math.random, random);
  });

  for (const drawn of [
    'tf.randomNormal([2, 2]).sum(0)',
    'tf.variable(tf.truncatedNormal([2]), false)',
    'tf.tensor([Math.random(), Math.random()])',
    'tf.tensor([...tf.util.createShuffledIndices(2)])',
  ])
    test(`is refused if a layer reads ${drawn}, of the file or of its own`, async (t) => {
      for (const parts of [
        { top: `const drawn = ${drawn};`, critic: ending('x.mul(drawn)') },
        { critic: ending('x.mul(this.drawn)', `drawn = ${drawn};`), isBuiltLate: true },
      ])
        await assert.rejects(start(t, parts), {
          code: 'recipe-invalid',
          message: /network 'critic' reads a random constant in .*recipe\.mjs.*frozen weight/,
        });
    });

  test('lets a layer read a constant that has a seed, beside a random one of the loss', async (t) => {
    const { warnings } = await start(t, {
      top: "const drawn = tf.randomNormal([2]); const seeded = tf.randomNormal([2], 0, 1, 'float32', 7);",
      critic: ending('x.mul(seeded)'),
      loss: 'networks.critic(y).mul(drawn)',
    });
    assert.equal(warnings, '');
  });

  test('is refused if it assigns to a frozen variable', (t) =>
    assert.rejects(
      start(t, {
        top: 'const mean = tf.variable(tf.scalar(0), false);',
        loss: '(mean.assign(y.mean()), y)',
      }),
      { code: 'recipe-invalid', message: /assigns to a tf\.variable of shape/ },
    ));

  for (const [what, parts, message] of [
    [
      'calls a model of the file',
      { loss: 'critic.apply(y)' },
      /reads the variable 'dense_Dense\d+\/kernel' in .*recipe\.mjs:21/,
    ],
    [
      'reads a variable of the file',
      { loss: 'y.div(temperature)' },
      /reads a tf\.variable of shape \[\]/,
    ],
    [
      "reads a variable's values",
      { loss: 'y.div(temperature.arraySync())' },
      /reads a tf\.variable/,
    ],
    [
      'calls a frozen layer of the file that a network has too',
      {
        critic:
          "stack(tf.layers.dense({ units: 2, kernelInitializer: 'ones', trainable: false }), dense())",
        loss: 'critic.layers[1].apply(y)',
      },
      /reads the variable 'dense_Dense\d+\/kernel'/,
    ],
    [
      'calls a frozen teacher with random weights',
      { top: teacher('trainable: false'), loss: 'teacher.apply(y)' },
      /reads the variable 'dense_Dense\d+\/kernel'/,
    ],
    [
      "calls a teacher from a layer, which would get zeros for its initializer's values",
      {
        top: teacher("kernelInitializer: 'ones', trainable: false"),
        critic: ending('teacher.apply(x)'),
      },
      /reads the variable 'dense_Dense\d+\/kernel'/,
    ],
    [
      'shares a layer between networks',
      { critic: 'stack(shared, dense())' },
      /'actor' and 'critic' share the weight/,
    ],
  ] as const)
    test(`is refused if it ${what}`, (t) =>
      assert.rejects(start(t, parts), { code: 'recipe-invalid', message }));

  test("trains a layer within a layer of one's own", async (t) =>
    assert.equal((await start(t, { critic: 'stack(dense(), new Holder({}))' })).warnings, ''));
});

describe('a recipe that copies its weights', () => {
  const taking = (copy: string): string =>
    `let start; const noting = (model) => { const [kernel] = model.getWeights(); start = ${copy}; return model; };`;
  const critic = 'noting(stack(dense()))';
  const loss = 'networks.critic(y).matMul(start)';

  // A network's function runs in another evaluation of the file than the loss, so its layer reads the copy.
  const late = { critic: `noting(${ending('x.matMul(start ?? tf.eye(2))')})`, isBuiltLate: true };

  for (const parts of [{ critic, loss, isBuiltLate: false }, late])
    for (const copy of [
      'kernel.clone()',
      'kernel.transpose().mul(2)',
      'tf.variable(kernel.add(1), false)',
      'tf.tensor(kernel.arraySync())',
      'kernel.square().arraySync()',
    ])
      test(`by ${copy} ${parts.isBuiltLate ? "in a network's function" : 'in its file'} is refused`, (t) =>
        assert.rejects(start(t, { top: taking(copy), ...parts }), {
          code: 'recipe-invalid',
          message: /the weight 'dense_Dense\d+\/kernel.*the sum of a frozen weight/,
        }));

  test('trains if it takes only a shape, or never reads the copy', async (t) => {
    await start(t, { top: taking('tf.onesLike(kernel)'), critic, loss });
    await start(t, { top: taking('model.predict(tf.ones([1, 2]))'), critic });
  });

  test('may compute with a copy of a model that is no network', (t) =>
    start(t, {
      top: `${teacher('')} const start = teacher.getWeights()[0].clone();`,
      loss,
    }).then(({ warnings }) => assert.equal(warnings, '')));

  test('can penalize a trained weight that is added to a frozen one', async (t) => {
    const { warnings } = await start(t, {
      critic: `stack(new (class extends tf.layers.Layer {
        static className = 'Anchored';
        build() {
          this.start = this.addWeight('start', [2, 2], 'float32', tf.initializers.glorotUniform({}), null, false);
          this.moved = this.addWeight('moved', [2, 2], 'float32', tf.initializers.zeros());
        }
        call([x]) { return x.matMul(this.start.read().add(this.moved.read())); }
      })({ name: 'out' }))`,
      loss: "networks.critic(y).add(networks.critic.weights['out/moved'].square().sum())",
    });
    assert.equal(warnings, '');
  });
});

describe('a stored run whose recipe is refused', () => {
  const recipeOf = (head: string, scale: string): string => `import * as tf from '@tensorflow/tfjs';
const stack = (layer) => {
  const inputs = tf.input({ shape: [4, 4, 1] });
  return tf.model({ inputs, outputs: layer.apply(inputs) });
};
const convolution = () => tf.layers.conv2d({ name: 'only', filters: 1, kernelSize: 1 });
const shared = convolution();
const [body, head] = [stack(shared), stack(${head})];
const scale = ${scale};
const image = { shape: [4, 4, 1], range: [-1, 1] };
const sgd = { kind: 'sgd', learningRate: 0.1 };
const change = (networks, x) => networks.head(networks.body(x)).mul(scale);
export default {
  name: 'mine', batchSize: 4, epochs: 1,
  data: { A: image, B: image }, inputs: { z: { shape: [4, 4, 1], distribution: 'normal' } },
  networks: { body: () => body, head: () => head }, optimizers: { body: sgd, head: sgd },
  phases: [{ name: 'fit', updates: ['body', 'head'], inputs: ['A', 'B'], loss: ({ networks, A, B }) => change(networks, A).sub(B).square().mean() }],
  generate: ({ networks, z }) => change(networks, z),
  predict: { inputs: ['A'], target: 'B', output: ({ networks, A }) => change(networks, A) },
};`;
  const edited = recipeOf('convolution()', 'tf.scalar(2)');

  for (const [what, source, edit] of [
    [
      'a stray variable',
      recipeOf('convolution()', 'tf.variable(tf.scalar(2))'),
      /a constant with tf\.tensor/,
    ],
    [
      'a counter',
      `let calls = 0;\n${edited.replace('.mul(scale)', '.mul(++calls < 1e6 ? scale : 1)')}`,
      /changes the variable 'calls'.*add 'step' to its inputs/,
    ],
    [
      'a copy of a weight',
      recipeOf('convolution()', 'body.getWeights()[0].add(2)'),
      /reads a copy of the weight/,
    ],
    [
      'a shared layer',
      recipeOf('shared', 'tf.scalar(2)'),
      /Make the shared layers a network of their own/,
    ],
  ] as const)
    test(`samples, predicts and exports with ${what}, and trains on by --init-from`, async (t) => {
      const folder = await writeImagePairs(t);
      const [file, data] = [join(folder, 'mine.mjs'), join(folder, 'halves')];
      const args = ['--recipe', file, '--data', data, '--shards', '1', '--steps', '2'];
      await writeFile(file, source);
      // Without the workers' checks, as a release that lacked the rule has trained it.
      const { directory } = await trainBare(t, { args });
      const coordinator = (...given: string[]) =>
        refusal(t, 'coordinator', [...given, '--run-dir', directory]);

      for (const [to, ...command] of [
        ['samples.png', 'sample'],
        ['onnx', 'export', '--format', 'onnx'],
      ]) {
        const { code, output } = await coordinator(...command, '--to', join(folder, to!));
        assert.equal(code, 0, output);
        await access(join(folder, to!));
      }
      await access(join(await predictImages(t, directory, join(folder, 'new')), 'odd.png'));

      const config = join(directory, 'config.json');
      const original = (await readFile(config, 'utf8')).replace(
        /"lockstepVersion": "[^"]*"/,
        '"lockstepVersion": "0.16.0"',
      );
      await writeFile(config, original);
      const resumed = await startRun(t, {
        args: ['--resume', '--spawn', '--steps', '3'],
        directory,
      });
      assert.equal((await resumed.exited).code, 5);
      assert.match(resumed.output(), edit);
      // The release that wrote it can still resume it.
      assert.equal(await readFile(config, 'utf8'), original);
      assert.ok(
        resumed.output().includes(`weights with --init-from ${directory}.`),
        resumed.output(),
      );
      await writeFile(file, edited);
      await trainHere(t, { args: [...args, '--init-from', directory] });
    });
});
