/**
 * The page's controls for a recipe with `styles`: truncation, styles of a second image, and the
 * path to it as an animation.
 */
import {
  type Apply,
  conditionRows,
  type DataClass,
  eased,
  framesPerLeg,
  lerp,
  meanOf,
  meanStyleSamples,
  type Recipe,
  splitRows,
  type Tensor,
  type Wanted,
} from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { createInputTensors } from '@lockstep/models/core';
import type { Latent } from './latent.ts';

/**
 * `coarse` and `fine`: how far each style is on its way to that of the latent vector `other`, from
 * 0 to 1.
 */
export interface StyleChoice {
  readonly truncation: number;
  readonly other: Float32Array;
  /** Undefined if the other image has the same class or caption. */
  readonly otherClass: number | undefined;
  readonly coarse: number;
  readonly fine: number;
}

const frameMs = 50;

/**
 * Creates the function that generates one image as `coordinator sample` does with `--truncation`,
 * `--mix` and `--path`.
 */
export function drawStyledWith(
  recipe: Recipe,
  networks: Readonly<Record<string, Apply>>,
  latent: Latent,
) {
  const { map, synthesize } = recipe.styles!;
  const tensorsOf = createInputTensors(tf, recipe);
  const stylesOf = (vectors: readonly Float32Array[], wanted: Wanted): Float32Array[] => {
    const count = vectors.length;
    const rows = { ...latent.rowsOf(vectors), ...conditionRows(recipe, 0, count, wanted) };
    const values = tf.tidy(() =>
      map({ tf, networks, ...tensorsOf(rows, count) } as never).dataSync<'float32'>(),
    );
    return splitRows(values, count);
  };
  const means = new Map<string, Float32Array>();
  const meanFor = (wanted: Wanted): Float32Array => {
    if (!means.has(String(wanted))) {
      const vectors = Array.from({ length: meanStyleSamples }, (_, row) => latent.vectorOf(0, row));
      means.set(String(wanted), meanOf(stylesOf(vectors, wanted)));
    }
    return means.get(String(wanted))!;
  };
  return (
    vector: Float32Array,
    wanted: Wanted,
    { truncation, other, otherClass, coarse, fine }: StyleChoice,
  ): Float32Array => {
    const truncate = (noise: Float32Array, condition: Wanted): Float32Array =>
      lerp(meanFor(condition), stylesOf([noise], condition)[0]!, truncation);
    const own = truncate(vector, wanted);
    const others = truncate(other, otherClass ?? wanted);
    return tf.tidy(() => {
      const style = (share: number): Tensor => tf.tensor(lerp(own, others, share), [1, own.length]);
      const inputs = {
        ...tensorsOf(latent.rowsOf([lerp(vector, other, coarse)]), 1),
        coarse: style(coarse),
        fine: style(fine),
      };
      return synthesize({ tf, networks, ...inputs } as never).dataSync<'float32'>();
    });
  };
}

type DrawStyled = ReturnType<typeof drawStyledWith>;

/** Tries whether the coarse style of another image of the same class leaves an image as it is. */
function isCoarseOnlyClass(draw: DrawStyled, latent: Latent, { index }: DataClass): boolean {
  const choice = { truncation: 1, other: latent.vectorOf(0, 1), otherClass: undefined, fine: 0 };
  const [own, mixed] = [0, 1].map((coarse) =>
    draw(latent.vectorOf(0), index, { ...choice, coarse }),
  );
  return own!.every((value, at) => value === mixed![at]);
}

/** Shows the controls, which call `changed`. */
export function showStyleControls(
  draw: DrawStyled,
  latent: Latent,
  classes: readonly DataClass[],
  changed: () => void,
) {
  const input = (id: string): HTMLInputElement => document.getElementById(id) as HTMLInputElement;
  const truncation = input('truncation');
  const other = input('other');
  const coarse = input('coarse');
  const fine = input('fine');
  const otherClass = document.getElementById('other-class') as HTMLSelectElement;
  for (const { name } of classes) otherClass.add(new Option(name));
  document.getElementById('other-class-field')!.hidden = classes.length === 0;
  // Within one class, the coarse slider of such a model would do nothing.
  const leadsToNextClass = classes.length > 1 && isCoarseOnlyClass(draw, latent, classes[0]!);
  if (leadsToNextClass) {
    coarse.labels![0]!.textContent = 'Its class (coarse)';
    otherClass.options[0]!.text = 'the next';
  }
  const play = document.getElementById('play')!;
  let playing: ReturnType<typeof setInterval> | undefined;
  const stop = (): void => {
    clearInterval(playing);
    playing = undefined;
    play.setAttribute('aria-pressed', 'false');
  };
  for (const each of [truncation, other, otherClass, coarse, fine])
    each.addEventListener('input', changed);
  for (const each of [coarse, fine]) each.addEventListener('input', stop);
  play.addEventListener('click', () => {
    if (playing !== undefined) return stop();
    play.setAttribute('aria-pressed', 'true');
    let frame = 0;
    playing = setInterval(() => {
      frame = (frame + 1) % (2 * framesPerLeg);
      coarse.valueAsNumber = fine.valueAsNumber = eased(1 - Math.abs(frame / framesPerLeg - 1));
      changed();
    }, frameMs);
  });
  document.getElementById('styles')!.hidden = false;
  const otherImage = (): number =>
    Math.min(Number(other.max), Math.max(0, Math.floor(other.valueAsNumber) || 0));
  const ownClass = document.getElementById('class') as HTMLSelectElement;
  const chosenClass = (): DataClass | undefined =>
    classes[otherClass.selectedIndex - 1] ??
    (leadsToNextClass ? classes[(ownClass.selectedIndex + 1) % classes.length] : undefined);
  return {
    /** Reads the controls, given the seed of the image. */
    choice: (seed: number): StyleChoice => ({
      truncation: truncation.valueAsNumber,
      other: latent.vectorOf(seed, otherImage()),
      otherClass: chosenClass()?.index,
      coarse: coarse.valueAsNumber,
      fine: fine.valueAsNumber,
    }),
    /** Says how the controls change the image, with a phrase for each change. */
    describe(): string[] {
      const ofClass = chosenClass() === undefined ? '' : ` of class ${chosenClass()!.name}`;
      const isMixed = coarse.valueAsNumber > 0 || fine.valueAsNumber > 0;
      return [
        ...(truncation.valueAsNumber === 1 ? [] : [`with truncation ${truncation.value}`]),
        ...(isMixed ? [`mixed with the styles of another image${ofClass}`] : []),
      ];
    },
    resetMix(): void {
      stop();
      coarse.valueAsNumber = fine.valueAsNumber = 0;
    },
    resetTruncation: (): void => void (truncation.valueAsNumber = 1),
  };
}
