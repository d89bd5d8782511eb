/** Loads trained networks in Node, where TensorFlow.js does not read files. */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { registerLayers } from '@lockstep/models';
import { LockstepError, type LayersModel, type Tf } from '@lockstep/shared';

interface ModelFile {
  readonly modelTopology: object;
  readonly userDefinedMetadata?: Record<string, object>;
  readonly weightsManifest: readonly {
    readonly paths: readonly string[];
    readonly weights: never[];
  }[];
}

/**
 * Loads a trained network from its folder, such as `runs/NAME/model/NETWORK`. Throws `init-invalid`
 * if it cannot be read.
 *
 * @example
 * import { loadModel, loadTensorFlow } from 'lockstep';
 *
 * const tf = await loadTensorFlow();
 * const classifier = await loadModel(tf, 'runs/mine/model/classifier');
 * const logits = classifier.predict(tf.zeros([1, 28, 28, 1]));
 */
export function loadModel(tf: Tf, folder: string): Promise<LayersModel> {
  return modelFrom(tf, (name) =>
    readFile(join(folder, name)).catch((cause: NodeJS.ErrnoException) => {
      const why = cause.code === 'ENOENT' ? `there is no ${name}` : cause.message;
      const advice = 'Give the folder of a trained network, such as runs/NAME/model/NETWORK.';
      throw new LockstepError('init-invalid', `${folder} cannot be loaded: ${why}. ${advice}`, {
        cause,
      });
    }),
  );
}

/**
 * Checks that TensorFlow.js can load a network without the recipe, from `files`: its model.json and
 * the weights. Throws `recipe-invalid`.
 */
export async function checkLoads(
  network: string,
  files: ReadonlyMap<string, Uint8Array>,
): Promise<void> {
  const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
  // Otherwise TensorFlow.js advises to install another package.
  tf.enableProdMode();
  (await loadExported(tf, network, files)).dispose();
}

/**
 * Loads a network without its recipe, from `files`: its model.json and the weights. Throws
 * `recipe-invalid`.
 */
export async function loadExported(
  tf: Tf,
  network: string,
  files: ReadonlyMap<string, Uint8Array>,
): Promise<LayersModel> {
  try {
    return await modelFrom(tf, async (name) => files.get(name)!);
  } catch (error) {
    const why = (error instanceof Error ? error.message : String(error))
      .split(/\. |\n/)[0]!
      .slice(0, 200);
    throw new LockstepError(
      'recipe-invalid',
      `The network '${network}' cannot be exported, since TensorFlow.js does not load it without its recipe (${why}): build it from layers of tf.layers and causalAttention.`,
      { cause: error },
    );
  }
}

async function modelFrom(
  tf: Tf,
  read: (name: string) => Promise<Uint8Array>,
): Promise<LayersModel> {
  registerLayers(tf);
  const { modelTopology, userDefinedMetadata, weightsManifest } = JSON.parse(
    Buffer.from(await read('model.json')).toString(),
  ) as ModelFile;
  const bytes = Buffer.concat(
    await Promise.all(weightsManifest.flatMap(({ paths }) => paths).map(read)),
  );
  const weightSpecs = weightsManifest.flatMap(({ weights }) => weights);
  const weightData = bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.byteLength);
  return tf.loadLayersModel({
    load: async () => ({
      modelTopology,
      weightSpecs,
      weightData,
      ...(userDefinedMetadata && { userDefinedMetadata }),
    }),
  });
}
