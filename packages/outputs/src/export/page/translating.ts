/** The part of the page that translates an image of the visitor's. The image stays in the browser. */
import { type Recipe, translationsOf } from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';
import { byId, say } from './elements.ts';
import { showFile } from './image.ts';
import type { Translated, WorkerAnswer, WorkerRequest } from './translation-worker.ts';

/** Sets up the choice of an image. Resolves with the backend's name, once the model is loaded. */
export async function showTranslating(
  recipe: Recipe,
  run: ExportedRun,
  { directions }: NonNullable<ExportedRun['translates']>,
): Promise<string> {
  const worker = new Worker('translation-worker.js', { type: 'module' });
  const backend = (await ask(worker, { run })) as string;
  const chooser = byId('source-file') as HTMLInputElement;
  const direction = byId('direction') as HTMLSelectElement;
  const controls = byId('translating-controls') as HTMLFieldSetElement;
  for (const translation of translationsOf(recipe))
    direction.add(new Option(`${translation.input.name} to ${translation.target.name}`));
  byId('direction-field').hidden = directions.length === 1;
  const start = (): void => {
    const file = chooser.files?.[0];
    if (file === undefined) return;
    controls.disabled = true;
    translateFile(worker, file, direction.selectedIndex)
      .catch((error: unknown) =>
        say(`${file.name} cannot be translated: ${(error as Error).message}`),
      )
      .finally(() => (controls.disabled = false));
  };
  chooser.addEventListener('change', start);
  direction.addEventListener('change', start);
  const { size } = directions[0]!;
  const scaling =
    size && `, and is scaled to ${size.width} x ${size.height} pixels, as in training`;
  say(`Choose an image. It stays in this browser${scaling ?? ''}.`);
  byId('translating').hidden = false;
  return backend;
}

function ask(
  worker: Worker,
  request: WorkerRequest,
  onProgress?: (share: number) => void,
): Promise<string | Translated> {
  const listening = new AbortController();
  const { signal } = listening;
  return new Promise<string | Translated>((resolve, reject) => {
    const onAnswer = ({ data }: MessageEvent<WorkerAnswer>): void => {
      if ('share' in data) onProgress?.(data.share);
      else if ('result' in data) resolve(data.result);
      else reject(new Error(data.failure));
    };
    const onError = ({ message }: ErrorEvent): void =>
      reject(new Error(message || 'translation-worker.js cannot be loaded'));
    worker.addEventListener('message', onAnswer, { signal });
    worker.addEventListener('error', onError, { signal });
    worker.postMessage(request, 'image' in request ? [request.image.rgba.buffer] : []);
  }).finally(() => listening.abort());
}

async function translateFile(worker: Worker, file: File, direction: number): Promise<void> {
  const canvas = byId('translated') as HTMLCanvasElement;
  const link = byId('translated-file') as HTMLAnchorElement;
  canvas.hidden = link.hidden = true;
  const showProgress = (share: number): void =>
    say(`Translating ${file.name}: ${Math.floor(100 * share)} %`);
  showProgress(0);
  const input = await showFile(byId('source') as HTMLCanvasElement, file, 'transparent');
  const { image, hasSeams } = (await ask(
    worker,
    { image: input, direction },
    showProgress,
  )) as Translated;
  const { width, height, rgba } = image;
  Object.assign(canvas, { width, height });
  canvas.getContext('2d')!.putImageData(new ImageData(new Uint8ClampedArray(rgba), width), 0, 0);
  const png = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve));
  URL.revokeObjectURL(link.href);
  link.href = URL.createObjectURL(png!);
  link.download = `${file.name.replace(/\.[^.]*$/, '')}-translated.png`;
  canvas.hidden = link.hidden = false;
  const seams = hasSeams ? ' It was too large for one piece, and may have seams.' : '';
  say(`${file.name} is translated: ${width} x ${height} pixels.${seams}`);
}
