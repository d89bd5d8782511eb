/**
 * Sources of initial weights on disk: what Lockstep exports, what TF.js saves, and what is refused.
 * Runs are in `test/recipes/init-from.test.ts`.
 */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import * as tf from '@tensorflow/tfjs';
import { plainLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { exportNetwork } from '../../storage/run/model-export.ts';
import { readInitFrom } from './testing.ts';

const readWeights = (source: string, networks: readonly string[]) =>
  readInitFrom(source, networks, plainLogger(assert.fail));

/** As `tf.LayersModel.save` writes it, the weights cut into files of these sizes. */
async function save(directory: string, model: tf.LayersModel, cutAt: number): Promise<string> {
  await model.save({
    save: (artifacts) => {
      const bytes = Buffer.from(artifacts.weightData as ArrayBuffer);
      mkdirSync(join(directory, 'shards'), { recursive: true });
      writeFileSync(join(directory, 'shards', 'a.bin'), bytes.subarray(0, cutAt));
      writeFileSync(join(directory, 'shards', 'b.bin'), bytes.subarray(cutAt));
      const weightsManifest = [
        { paths: ['shards/a.bin', 'shards/b.bin'], weights: artifacts.weightSpecs },
      ];
      writeFileSync(
        join(directory, 'model.json'),
        JSON.stringify({ format: 'layers-model', modelTopology: {}, weightsManifest }),
      );
      return Promise.resolve({
        modelArtifactsInfo: { dateSaved: new Date(0), modelTopologyType: 'JSON' as const },
      });
    },
  });
  return join(directory, 'model.json');
}

describe('reading initial weights', () => {
  test('reads every weight by name from a sharded TF.js model', async (t) => {
    await tf.setBackend('cpu');
    const model = tf.sequential({
      layers: [
        tf.layers.dense({ name: 'hidden', inputShape: [3], units: 2, biasInitializer: 'ones' }),
      ],
    });
    const path = await save(scratchDirectory(t), model, 10);
    for (const source of [path, join(path, '..'), `only=${path}`]) {
      const { networks } = await readWeights(source, ['only']);
      const [kernel, bias] = networks.get('only')!;
      assert.deepEqual(
        [kernel!.name, kernel!.shape, [...kernel!.values]],
        ['hidden/kernel', [3, 2], [...model.weights[0]!.read().dataSync()]],
      );
      assert.deepEqual([bias!.name, bias!.shape, [...bias!.values]], ['hidden/bias', [2], [1, 1]]);
    }
  });

  test('reads weights and buffers from a Lockstep export, and hashes their values', async (t) => {
    const initializer = { kind: 'constant', value: 0 } as const;
    const parameters = [{ name: 'a/kernel', shape: [2], offset: 0, initializer }];
    const state = {
      parameters: [{ name: 'a/moving_mean', shape: [1], offset: 0, initializer, momentum: 0.9 }],
      length: 1,
    };
    const write = async (name: string, value: number): Promise<string> => {
      const directory = join(scratchDirectory(t), name);
      await exportNetwork(
        directory,
        { parameters, length: 2, state, topology: {} },
        Float32Array.of(1, value),
        Float32Array.of(3),
      );
      return directory;
    };
    const [one, same, other] = await Promise.all(
      [write('one', 2), write('same', 2), write('other', 4)].map(async (path) =>
        readWeights(await path, ['net']),
      ),
    );
    assert.deepEqual(
      one!.networks.get('net')!.map(({ name, values }) => [name, ...values]),
      [
        ['a/kernel', 1, 2],
        ['a/moving_mean', 3],
      ],
    );
    assert.equal(one!.sha256, same!.sha256);
    assert.notEqual(one!.sha256, other!.sha256);
  });

  test('reads quantized weights and optimizer state as TF.js does', async (t) => {
    const directory = scratchDirectory(t);
    const weights = [
      {
        name: 'a/kernel',
        shape: [3],
        dtype: 'float32',
        quantization: { dtype: 'uint8', min: -1, scale: 0.5 },
      },
      { name: 'a/bias', shape: [1], dtype: 'float32', quantization: { dtype: 'float16' } },
      { name: 'a/count', shape: [], dtype: 'int32' },
      { name: 'iter', shape: [], dtype: 'int32', group: 'optimizer' },
      { name: 'b/kernel', shape: [1], dtype: 'float32' },
    ];
    const model = `\uFEFF${JSON.stringify({ format: 'layers-model', weightsManifest: [{ paths: ['w.bin'], weights }] })}`;
    writeFileSync(join(directory, 'model.json'), model);
    const oneAndAHalf = [0x00, 0x3e];
    const numbers = [
      ...new Uint8Array(Int32Array.of(7, 9).buffer),
      ...new Uint8Array(Float32Array.of(2.5).buffer),
    ];
    writeFileSync(join(directory, 'w.bin'), Uint8Array.of(0, 2, 255, ...oneAndAHalf, ...numbers));
    const { networks } = await readWeights(directory, ['net']);
    assert.deepEqual(
      networks.get('net')!.map(({ name, values }) => [name, ...values]),
      [
        ['a/kernel', -1, 0, 126.5],
        ['a/bias', 1.5],
        ['a/count', 7],
        ['b/kernel', 2.5],
      ],
    );
  });
});

describe('invalid sources of initial weights', () => {
  const one = (weights: object[], paths = ['w.bin']): object => ({
    weightsManifest: [{ paths, weights }],
  });
  const float = { name: 'a/kernel', shape: [2], dtype: 'float32' };
  for (const [name, content, says] of [
    [
      'another format',
      { format: 'graph-model', weightsManifest: [] },
      /it is of the format 'graph-model', and a layers model is needed/,
    ],
    [
      'numbers of another kind',
      one([{ ...float, dtype: 'complex64' }]),
      /it is not a valid TF\.js layers model: weightsManifest\.0\.weights\.0\.dtype/,
    ],
    [
      'quantized weights without their scale',
      one([{ ...float, shape: [8], quantization: { dtype: 'uint8' } }]),
      /TF\.js cannot decode weight 'a\/kernel': .*min and scale/,
    ],
    [
      'a file too many',
      one([{ ...float, shape: [1] }]),
      /have 8 bytes, but its weights take 4: save the model again/,
    ],
    [
      'a file that is missing',
      one([float], ['x.bin']),
      /x\.bin cannot be used: it cannot be read: there is no such file/,
    ],
    [
      'a file elsewhere',
      one([float], ['../w.bin']),
      /names the file \.\.\/w\.bin, which is not in its folder/,
    ],
    [
      'numbers that are not finite',
      one([{ ...float, name: 'nan' }]),
      /weight 'nan' of network 'net' holds numbers that are not finite/,
    ],
  ] as const) {
    test(`rejects ${name}`, async (t) => {
      const directory = scratchDirectory(t);
      const path = join(directory, 'model.json');
      writeFileSync(path, JSON.stringify(content));
      writeFileSync(join(directory, 'w.bin'), new Uint8Array(Float32Array.of(1, NaN).buffer));
      await assert.rejects(readWeights(path, ['net']), { code: 'init-invalid', message: says });
    });
  }

  test('rejects an unknown network name', async (t) => {
    const path = await save(
      scratchDirectory(t),
      tf.sequential({ layers: [tf.layers.dense({ inputShape: [1], units: 1 })] }),
      4,
    );
    await assert.rejects(readWeights(`wrong=${path}`, ['net']), {
      message: /there is no network 'wrong', and the recipe has net: write --init-from net=/,
    });
    rmSync(path);
    await assert.rejects(readWeights(`net=${join(path, '..')}`, ['net']), {
      message:
        /cannot be used: it is not a run directory, and has neither model\.json nor model\.safetensors\./,
    });
    writeFileSync(join(path, '../pytorch_model.bin'), '');
    await assert.rejects(readWeights(`net=${join(path, '..')}`, ['net']), {
      message: /it is a PyTorch file: save .* save_pretrained/,
    });
  });
});

describe('reading initial weights', () => {
  test('a model name without hf: is not downloaded, and gets a hint', async () => {
    await assert.rejects(readWeights('someone/tiny', ['net']), {
      message: /For the model of this name at huggingface\.co, write hf:someone\/tiny\.$/,
    });
  });
});
