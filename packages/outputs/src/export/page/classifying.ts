/**
 * The part of the page that classifies an image of the visitor's. The image stays in the browser.
 */
import { scaleInto } from '@lockstep/data/core';
import { plainBase } from '@lockstep/models/core';
import { type BaseWeight, type BaseWeights, elementCount, type Recipe } from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import type { ExportedRun } from '../exported-run.ts';
import { byId, say } from './elements.ts';
import { showFile } from './image.ts';
import { likeliestClasses, showList } from './lists.ts';
import { withNetworks } from './model.ts';
import { fetchFile } from './fetch-file.ts';

type Classifies = NonNullable<ExportedRun['classifies']>;

/** Sets up the choice of an image. Resolves with the backend's name, once the model is loaded. */
export async function showClassifying(
  recipe: Recipe,
  run: ExportedRun,
  classifies: Classifies,
): Promise<string> {
  const { shape, range, names, bases } = classifies;
  const weights = await Promise.all(
    Object.entries(bases).map(
      async ([name, stored]) => [name, await fetchWeights(stored)] as const,
    ),
  );
  const { backend, made: probabilitiesOf } = await withNetworks(recipe, run.networks, (trained) => {
    const frozen = Object.fromEntries(weights.map(([name, each]) => [name, plainBase(tf, each)]));
    const networks = new Proxy(trained, {
      get: (_, name: string) => frozen[name] ?? trained[name],
    });
    const probabilitiesOf = (pixels: Uint8Array): Float32Array =>
      tf.tidy(() => {
        const values = Float32Array.from(
          pixels,
          (byte) => range[0] + (byte / 255) * (range[1] - range[0]),
        );
        const { input, outputs } = recipe.describe!;
        return tf
          .softmax(
            outputs({ tf, networks, [input]: tf.tensor(values, [1, ...shape]) } as never).logits,
          )
          .dataSync<'float32'>();
      });
    try {
      probabilitiesOf(new Uint8Array(elementCount(shape)));
    } catch (error) {
      // This is called again for each network that was not loaded yet.
      for (const base of Object.values(frozen)) base.dispose();
      throw error;
    }
    return probabilitiesOf;
  });

  async function classify(file: File): Promise<void> {
    const lines = likeliestClasses(probabilitiesOf(await pixelsOf(file, classifies)), names);
    showList('classes', lines);
    say(`${file.name} is most likely ${lines[0]}.`);
  }
  const chooser = byId('file') as HTMLInputElement;
  chooser.addEventListener('change', () => {
    const file = chooser.files?.[0];
    if (file === undefined) return;
    byId('classes').replaceChildren();
    classify(file).catch(() => say(`This browser cannot read ${file.name} as an image.`));
  });
  say('Choose an image. It stays in this browser.');
  byId('classifying').hidden = false;
  return backend;
}

async function fetchWeights({ file, shapes }: Classifies['bases'][string]): Promise<BaseWeights> {
  const response = await fetchFile(file);
  const all = new Float32Array(await response.arrayBuffer());
  let end = 0;
  const next = (shape: readonly number[]): BaseWeight => ({
    shape,
    values: all.subarray(end, (end += elementCount(shape))),
  });
  return Object.fromEntries(Object.entries(shapes).map(([name, shape]) => [name, next(shape)]));
}

/**
 * Shows an image, and returns its pixels as training would read them: on white, cropped and scaled.
 */
async function pixelsOf(file: File, { shape, isCropped }: Classifies): Promise<Uint8Array> {
  const pixels = new Uint8Array(elementCount(shape));
  scaleInto(await showFile(byId('chosen') as HTMLCanvasElement, file), shape, isCropped, pixels);
  return pixels;
}
