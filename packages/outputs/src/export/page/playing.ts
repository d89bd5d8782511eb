/** The part of the exported page that generates music, sound or video, and plays it. */
import type { Sample } from '@lockstep/data/media';
import { playableTypes, type RecipeMedia } from '@lockstep/outputs';
import { type Recipe, textGenerator } from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';
import { byId, say, sayError } from './elements.ts';
import { latentOf } from './latent.ts';
import { classesOf, loadModel } from './model.ts';
import { showImage } from './image.ts';
import { loadWriter } from './writer.ts';

const lastSeed = 2 ** 32 - 1;

interface Generator {
  readonly backend: string;
  /**
   * The first sample that `coordinator sample` generates with this seed; of tokens, its beginning.
   */
  generate(seed: number, label: number): Promise<Sample>;
}

/**
 * Resolves with the backend's name, once the model is loaded and has generated its first sample.
 */
export async function showPlaying(
  recipe: Recipe,
  run: ExportedRun,
  media: RecipeMedia,
): Promise<string> {
  const generator = await (textGenerator(recipe) === undefined ? ofLevels : ofTokens)(
    recipe,
    run,
    media,
  );
  const seed = byId('media-seed') as HTMLInputElement;
  const label = byId('media-class') as HTMLSelectElement;
  const classes = classesOf(recipe);
  for (const { name } of classes) label.add(new Option(name));
  byId('media-class-field').hidden = label.length === 0;
  const noun = media.medium.nouns.sample;
  byId('media-new').textContent = `New ${noun}`;
  const controls = byId('media-controls') as HTMLFieldSetElement;

  async function show(number: number, plays: boolean): Promise<void> {
    seed.valueAsNumber = number;
    controls.disabled = true;
    say('Generating.');
    try {
      // Lets the browser show that first.
      await new Promise((resolve) => setTimeout(resolve));
      await present(
        await generator.generate(number, classes[label.selectedIndex]?.index ?? 0),
        media,
        `${noun}-${number}`,
        plays,
      );
      say(
        `The ${noun} with the seed ${number}${label.length === 0 ? '' : `, of class ${label.value}`}.`,
      );
    } catch (error) {
      sayError(error);
    } finally {
      controls.disabled = false;
    }
  }
  const typed = (): number => Math.min(lastSeed, Math.max(0, Math.floor(seed.valueAsNumber) || 0));
  for (const field of [seed, label])
    field.addEventListener('change', () => void show(typed(), true));
  byId('media-new').addEventListener(
    'click',
    () => void show((typed() + 1) % (lastSeed + 1), true),
  );
  byId('playing').hidden = false;
  // Browsers play no sound before a click.
  await show(0, false);
  return generator.backend;
}

async function ofLevels(recipe: Recipe, run: ExportedRun, media: RecipeMedia): Promise<Generator> {
  const latent = latentOf(recipe, run.seed);
  const { backend, draw } = await loadModel(recipe, run, latent);
  return {
    backend,
    generate: async (seed, label) =>
      media.samplesIn(draw([latent.vectorOf(seed)], label)[0]!, 1)[0]!,
  };
}

async function ofTokens(recipe: Recipe, run: ExportedRun, media: RecipeMedia): Promise<Generator> {
  const { backend, write } = await loadWriter(recipe, run);
  const defaults = media.medium.tokensOf!(media.format);
  // Somebody waits for it.
  const writing = {
    ...defaults,
    length: Math.min(defaults.length, textGenerator(recipe)!.context),
  };
  return {
    backend,
    async generate(seed) {
      const tokens: number[] = [];
      for await (const token of write(seed, writing))
        say(`Generating token ${tokens.push(token)} of at most ${writing.length}.`);
      return media.samplesIn(Float32Array.from(tokens), 1, writing.prompt)[0]!;
    },
  };
}

let addresses: readonly string[] = [];

async function present(
  sample: Sample,
  { output, format }: RecipeMedia,
  name: string,
  plays: boolean,
): Promise<void> {
  const file = await output.encode(sample, format);
  const preview = await output.preview([sample], format, 1);
  const previewType = playableTypes[output.previewEnding];
  const isSound = previewType.startsWith('audio/');
  const addressOf = (bytes: Uint8Array, type = ''): string =>
    URL.createObjectURL(new Blob([bytes as Uint8Array<ArrayBuffer>], { type }));
  for (const address of addresses) URL.revokeObjectURL(address);
  addresses = [addressOf(file.bytes), addressOf(preview.bytes, previewType)];
  Object.assign(byId('media-file'), {
    href: addresses[0],
    download: `${name}.${file.ending}`,
    textContent: `Save ${name}.${file.ending}`,
  });
  const { shape, levels } = output.draw(sample, format);
  showImage(byId('media-drawing') as HTMLCanvasElement, levels, { shape, range: [0, 255] });
  const player = Object.assign(byId(isSound ? 'media-sound' : 'media-animation'), {
    src: addresses[1],
    hidden: false,
  });
  // A browser may refuse to begin by itself. Then its button does.
  if (plays && player instanceof HTMLAudioElement) await player.play().catch(() => {});
}
