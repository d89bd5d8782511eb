/** The part of the page that translates an image of the visitor's. The image stays in the browser. */
import { toPixels } from '@lockstep/data';
import {
  type Apply,
  elementCount,
  type Recipe,
  translatedShapes,
  type Translation,
  translationsOf,
} from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { type TiledTranslation, translateImage } from '../../translation/tiles.ts';
import type { ExportedRun } from '../exported-run.ts';
import { showFile, showImage } from './image.ts';
import { withNetworks } from './model.ts';
import { byId } from './by-id.ts';

const say = (text: string): void => void (byId('state').textContent = text);

/** Sets up the choice of an image. Resolves with the backend's name, once the model is loaded. */
export async function showTranslating(
  recipe: Recipe,
  run: ExportedRun,
  { sizeSteps, isCropped }: NonNullable<ExportedRun['translates']>,
): Promise<string> {
  const { backend, made: directions } = await withNetworks(recipe, run.networks, (networks) =>
    translationsOf(recipe).map((translation, index): TiledTranslation => {
      const { shape } = translation.input.spec;
      call(translation, networks, new Float32Array(elementCount(shape)), shape);
      const compute = async (values: Float32Array, size: readonly number[]) =>
        call(translation, networks, values, size);
      return { translation, sizeStep: sizeSteps[index] ?? undefined, compute };
    }),
  );
  const chooser = byId('source-file') as HTMLInputElement;
  const direction = byId('direction') as HTMLSelectElement;
  const controls = byId('translating-controls') as HTMLFieldSetElement;
  for (const { translation } of directions)
    direction.add(new Option(`${translation.input.name} to ${translation.target.name}`));
  byId('direction-field').hidden = directions.length === 1;
  const start = (): void => {
    const file = chooser.files?.[0];
    if (file === undefined) return;
    controls.disabled = true;
    translateFile(file, directions[direction.selectedIndex]!, isCropped)
      .catch((error: unknown) =>
        say(`${file.name} cannot be translated: ${(error as Error).message}`),
      )
      .finally(() => (controls.disabled = false));
  };
  chooser.addEventListener('change', start);
  direction.addEventListener('change', start);
  say('Choose an image. It stays in this browser.');
  byId('translating').hidden = false;
  return backend;
}

function call(
  translation: Translation,
  networks: Readonly<Record<string, Apply>>,
  values: Float32Array,
  size: readonly number[],
): Float32Array {
  return tf.tidy(() => {
    const image = tf.tensor(values, [1, ...translatedShapes(translation, size).input]);
    const context = { tf, networks, [translation.input.name]: image };
    return translation.output(context as never).dataSync<'float32'>();
  });
}

async function translateFile(
  file: File,
  tiled: TiledTranslation,
  isCropped: boolean,
): Promise<void> {
  const canvas = byId('translated') as HTMLCanvasElement;
  const link = byId('translated-file') as HTMLAnchorElement;
  canvas.hidden = link.hidden = true;
  const [height, width, channels] = tiled.translation.input.spec.shape as [number, number, number];
  const size = tiled.sizeStep === undefined ? { width, height, isCropped } : undefined;
  const input = toPixels(await showFile(byId('source') as HTMLCanvasElement, file), channels, {
    size,
  });
  const showProgress = (share: number): Promise<void> => {
    say(`Translating ${file.name}: ${Math.floor(100 * share)} %`);
    // The browser paints only between tasks.
    return new Promise((resolve) => void setTimeout(resolve));
  };
  await showProgress(0);
  const output = await translateImage(tiled, input, showProgress);
  const shape = [output.height, output.width, output.channels];
  showImage(canvas, output.pixels, { shape, range: [0, 255] });
  const png = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve));
  URL.revokeObjectURL(link.href);
  link.href = URL.createObjectURL(png!);
  link.download = `${file.name.replace(/\.[^.]*$/, '')}-translated.png`;
  canvas.hidden = link.hidden = false;
  say(`${file.name} is translated: ${output.width} x ${output.height} pixels.`);
}
