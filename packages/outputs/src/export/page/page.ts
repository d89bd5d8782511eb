/**
 * The page beside an exported model: it draws images, with sliders that move through latent
 * space, writes texts (`writing.ts`), translates images (`translating.ts`), plays (`playing.ts`),
 * or predicts for a row of a table (`predicting.ts`).
 */
import { generatedMedium, type RecipeMedium } from '@lockstep/data/media';
import { withOutput } from '@lockstep/outputs';
import {
  captionOf,
  type CaptionSpec,
  conditionOf,
  type DataClass,
  type Recipe,
  tokensOf,
  type Wanted,
  wordsOf,
} from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import type { ExportedRun } from '../exported-run.ts';
import { showClassifying } from './classifying.ts';
import { combination, mainDirections, orthonormal } from './directions.ts';
import { byId, say } from './elements.ts';
import { fetchFile } from './fetch-file.ts';
import { offerGuidance } from './guidance.ts';
import { type Latent, latentOf } from './latent.ts';
import { classesOf, loadModel, type Model } from './model.ts';
import { showImage } from './image.ts';
import { showPlaying } from './playing.ts';
import { showPredicting } from './predicting.ts';
import { recipeOf } from './recipe.ts';
import { showStyleControls } from './styles.ts';
import { showTranslating } from './translating.ts';
import { showWriting } from './writing.ts';

type Pictures = NonNullable<ExportedRun['pictures']>;

const sliders = 6;
/** How far a slider moves an image's latent vector to each side, in standard deviations. */
const farthest = 3;
const step = 0.1;
const probes = 32;
const lastNumber = 2 ** 32 - 1;

async function start(): Promise<void> {
  const run = (await (await fetchFile('export.json')).json()) as ExportedRun;
  const trained = await recipeOf(tf, run);
  const media = generatedMedium(trained);
  const recipe = offerGuidance(
    tf,
    trained,
    run,
    byId(media === undefined ? 'class' : 'media-class'),
  );
  byId('title').textContent = `${run.recipe}, step ${run.step.toLocaleString('en')}`;
  const about = await showPart(recipe, run, media);
  if (about !== undefined) byId('about').textContent = about;
  showModels(run);
}

/** Shows the part of the page that suits the model. Returns the sentence that says what it does. */
async function showPart(
  recipe: Recipe,
  run: ExportedRun,
  media: RecipeMedium | undefined,
): Promise<string | undefined> {
  const { pictures, texts, classifies, translates, predicts } = run;
  if (media !== undefined)
    return `Generated here, by TensorFlow.js on ${await showPlaying(recipe, run, withOutput(media))}.`;
  if (texts !== undefined)
    return `Written here, by TensorFlow.js on ${await showWriting(recipe, run, texts)}. "coordinator sample" with the same options gives the same text.`;
  if (classifies !== undefined)
    return `Classified here, by TensorFlow.js on ${await showClassifying(recipe, run, classifies)}.`;
  if (pictures !== undefined) return showDrawing(recipe, run, pictures);
  if (translates !== undefined)
    return `Translated here, by TensorFlow.js on ${await showTranslating(recipe, run, translates)}.`;
  if (predicts !== undefined)
    return `Predicted here, by TensorFlow.js on ${await showPredicting(recipe, run, predicts)}. "coordinator predict" gives the same answer, up to rounding.`;
  say(
    `The recipe '${run.recipe}' generates no images. Its networks are here, for TensorFlow.js to load:`,
  );
  return undefined;
}

async function showDrawing(recipe: Recipe, run: ExportedRun, pictures: Pictures): Promise<string> {
  const latent = latentOf(recipe, run.seed);
  const model = await loadModel(recipe, run, latent);
  const classes = classesOf(recipe, run.given);
  showControls(recipe, classes, latent, model, pictures);
  const hasClasses = classes.length > 0;
  const option =
    conditionOf(recipe).captions === undefined
      ? hasClasses
        ? ' --class NAME'
        : ''
      : ' --prompt TEXT';
  const isRowByRow = hasClasses && recipe.conditionedOn === undefined;
  const same = isRowByRow
    ? ''
    : ` "coordinator sample${option}" with the same seed${run.guidance === undefined ? '' : ' and guidance'} gives the same image.`;
  return `Generated here, by TensorFlow.js on ${model.backend}.${same}`;
}

function showModels({ loading }: ExportedRun): void {
  for (const line of Object.values(loading)) {
    const item = document.createElement('li');
    const code = document.createElement('code');
    code.textContent = line;
    item.append(code);
    byId('models').append(item);
  }
  byId('models-section').hidden = false;
}

function showControls(
  recipe: Recipe,
  classes: readonly DataClass[],
  latent: Latent,
  model: Model,
  images: Pictures,
): void {
  const seed = byId('seed') as HTMLInputElement;
  const label = byId('class') as HTMLSelectElement;
  const caption = byId('caption') as HTMLInputElement;
  const { captions } = conditionOf(recipe);
  const canvas = byId('image') as HTMLCanvasElement;
  let vector = latent.vectorOf(0);
  /**
   * Directions of latent space along which sliders move the current image; computed when one is
   * first moved.
   */
  let directions: readonly Float32Array[] | undefined;
  let waiting: ReturnType<typeof setTimeout> | undefined;
  const ranges = addSliders(Math.min(sliders, latent.length), () => {
    if (directions !== undefined) return draw();
    say(
      'Looking for the directions in which this image changes. That takes as long as some thirty images.',
    );
    // Lets the browser show the sentence first. A slider that is drawn along calls this many times.
    clearTimeout(waiting);
    waiting = setTimeout(draw, 50);
  });

  const styles = model.drawStyled && showStyleControls(model.drawStyled, latent, classes, draw);
  const wanted = (): Wanted =>
    captions === undefined
      ? (classes[label.selectedIndex]?.index ?? 0)
      : tokensOf(wordsOf(caption.value), captions);

  function draw(): void {
    const amounts = ranges.map(({ valueAsNumber }) => valueAsNumber);
    const isMoved = amounts.some((amount) => amount !== 0);
    if (isMoved) directions ??= findDirections(model, latent, vector, wanted());
    const shown = isMoved ? latent.moved(vector, combination(directions!, amounts)) : vector;
    const image =
      model.drawStyled?.(shown, wanted(), styles!.choice(seed.valueAsNumber)) ??
      model.draw([shown], wanted())[0]!;
    showImage(canvas, image, images);
    const ofClass =
      captions === undefined
        ? label.length === 0
          ? ''
          : ` of class ${label.value}`
        : ofCaption(wordsOf(caption.value), captions);
    const changes = [...(isMoved ? ['moved'] : []), ...(styles?.describe() ?? [])];
    const name = [`Image ${seed.value}${ofClass}`, ...changes].join(', ');
    say(`${name}.`);
    canvas.setAttribute('aria-label', `${name}, as the model generates it`);
  }
  function show(number: number): void {
    seed.valueAsNumber = number;
    vector = latent.vectorOf(number);
    directions = undefined;
    for (const range of ranges) setSlider(range, 0);
    styles?.resetMix();
    draw();
  }
  for (const { name } of classes) label.add(new Option(name));
  byId('class-field').hidden = label.length === 0;
  label.addEventListener('change', draw);
  if (captions !== undefined) caption.value = captionOf(captions.examples?.[0] ?? [], captions);
  byId('caption-field').hidden = captions === undefined;
  caption.addEventListener('change', draw);
  seed.addEventListener('change', () =>
    show(Math.min(lastNumber, Math.max(0, Math.floor(seed.valueAsNumber) || 0))),
  );
  byId('new').addEventListener('click', () => show((seed.valueAsNumber + 1) % (lastNumber + 1)));
  byId('reset').addEventListener('click', () => {
    styles?.resetTruncation();
    show(seed.valueAsNumber);
  });
  byId('drawing').hidden = false;
  show(0);
}

function ofCaption(words: readonly string[], { names }: CaptionSpec): string {
  const unknown = words.filter((word) => !names.includes(word));
  const left =
    unknown.length === 0
      ? ''
      : `, without words that the model has not learned (${unknown.join(', ')})`;
  return ` of '${words.join(' ')}'${left}`;
}

function addSliders(count: number, moved: () => void): HTMLInputElement[] {
  const limits = {
    type: 'range',
    min: String(-farthest),
    max: String(farthest),
    step: String(step),
  };
  return Array.from({ length: count }, (_, index) => {
    const id = `direction-${index + 1}`;
    const name = Object.assign(document.createElement('label'), {
      textContent: `Direction ${index + 1}`,
      htmlFor: id,
    });
    const range = Object.assign(document.createElement('input'), { id, ...limits });
    range.addEventListener('input', () => {
      setSlider(range, range.valueAsNumber);
      moved();
    });
    byId('directions').append(name, range);
    return range;
  });
}

function setSlider(range: HTMLInputElement, amount: number): void {
  range.valueAsNumber = amount;
  range.setAttribute('aria-valuetext', `${amount.toFixed(1)} standard deviations`);
}

function findDirections(
  model: Model,
  latent: Latent,
  vector: Float32Array,
  wanted: Wanted,
): Float32Array[] {
  const ways = orthonormal(latent.normals(Math.min(probes, latent.length)));
  const [here, ...there] = model.draw(
    [vector, ...ways.map((way) => latent.moved(vector, way))],
    wanted,
  );
  const changes = there.map((image) => combination([image, here!], [1, -1]));
  return mainDirections(ways, changes, sliders);
}

start().catch((error: unknown) => {
  const why = error instanceof Error ? error.message.split('\n')[0] : String(error);
  say(`The model cannot be used here: ${why}`);
});
