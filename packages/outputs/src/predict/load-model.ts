/** Loads trained networks in Node, where TensorFlow.js does not read files. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  applyOf,
  buildTrained,
  correctRepeatedInputs,
  type NetworkBuilder,
  registerLayers,
  watchCalls,
} from '@lockstep/models/core';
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
 * if it cannot be read. A network with layers of your own also needs `build`, its function in the
 * recipe's `networks`.
 *
 * @example
 * import { loadModel, loadTensorFlow } from 'lockstep';
 *
 * const tf = await loadTensorFlow();
 * const classifier = await loadModel(tf, 'runs/mine/model/classifier');
 * const logits = classifier.predict(tf.zeros([1, 28, 28, 1]));
 */
export async function loadModel(
  tf: Tf,
  folder: string,
  build?: NetworkBuilder,
): Promise<LayersModel> {
  const refuse = (why: string, advice: string, cause: unknown): never => {
    throw new LockstepError('init-invalid', `${folder} cannot be loaded: ${why}. ${advice}`, {
      cause,
    });
  };
  const read = (name: string): Promise<Uint8Array> =>
    readFile(join(folder, name)).catch((cause: NodeJS.ErrnoException) =>
      refuse(
        cause.code === 'ENOENT' ? `there is no ${name}` : cause.message,
        'Give the folder of a trained network, such as runs/NAME/model/NETWORK.',
        cause,
      ),
    );
  try {
    let hasDrawn = false;
    const watched: typeof build =
      build &&
      ((given) =>
        watchCalls(
          tf,
          () => build(given),
          ({ kind }) => (hasDrawn ||= kind === 'random' || kind === 'operation'),
        ));
    const model = await modelFrom(tf, read, watched);
    if (!hasDrawn) return model;
    // What was drawn may have served only as initial weights.
    const again = await modelFrom(tf, read, build);
    const isAlike = computeAlike(tf, model, again);
    again.dispose();
    if (isAlike) return model;
    model.dispose();
    return refuse(
      "the network's function draws random numbers that its layers use, and those of the training are not among its weights",
      'Load it with networks.js of coordinator export, which draws the same numbers. Or make them a frozen weight, and train again.',
      undefined,
    );
  } catch (error) {
    if (error instanceof LockstepError || !(error instanceof Error)) throw error;
    const advice =
      build === undefined
        ? 'If it has layers of your own, pass its function in the recipe: loadModel(tf, folder, recipe.networks.NAME).'
        : 'Pass the function that built this network for training.';
    return refuse(error.message.split(/\. |\.?\n/)[0]!, advice, error);
  }
}

/** The length that a made-up sample has along an axis of any length. */
const anyLength = 32;

/** Whether two models give equal outputs for a made-up sample. False if they cannot compute it. */
function computeAlike(tf: Tf, first: LayersModel, second: LayersModel): boolean {
  const wanted = madeUpOutputs(tf, first);
  return wanted !== undefined && isDeepStrictEqual(wanted, madeUpOutputs(tf, second));
}

/** A model's outputs for a made-up sample. Undefined if it cannot compute them. */
export function madeUpOutputs(tf: Tf, model: LayersModel): ArrayLike<number>[] | undefined {
  try {
    return tf.tidy(() => {
      const inputs = model.inputs.map(({ shape, dtype }) => {
        const sizes = [1, ...shape.slice(1).map((size) => size ?? anyLength)];
        return tf.cast(tf.randomUniform(sizes, 0, 1, 'float32', 1), dtype);
      });
      return [applyOf(tf, model)(...inputs)].flat().map((output) => output.dataSync().slice());
    });
  } catch {
    return undefined;
  }
}

/** Loads a network from its files. Its layers come from `build`, or else from model.json. */
export async function modelFrom(
  tf: Tf,
  read: (name: string) => Promise<Uint8Array>,
  build: NetworkBuilder | undefined,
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
  if (build !== undefined) {
    const model = await buildTrained(tf, build, tf.io.decodeWeights(weightData, weightSpecs));
    if (userDefinedMetadata !== undefined) model.setUserDefinedMetadata(userDefinedMetadata);
    return model;
  }
  correctRepeatedInputs(tf);
  return tf.loadLayersModel({
    load: async () => ({
      modelTopology,
      weightSpecs,
      weightData,
      ...(userDefinedMetadata && { userDefinedMetadata }),
    }),
  });
}
