/** The tensors of a `generate` task: what a worker is given, and how long its answer is. */
import {
  elementCount,
  type GenerateRequest,
  type Recipe,
  sampleInput,
  translatedShapes,
  translationsOf,
} from '@lockstep/shared';
import type { Plan } from '../core/plan.ts';

/** What a worker is asked to generate for each of a run's previews. */
export function previewRequestOf({
  gridSamples,
  writing,
  previewImages,
}: Pick<Plan, 'gridSamples' | 'writing' | 'previewImages'>): GenerateRequest {
  return { count: gridSamples, writing, ...previewImages };
}

/** The bytes of a request's input, padded to whole float32 values, which messages carry. */
export function inputSamplesOf({ input }: GenerateRequest): Uint8Array {
  const padded = new Uint8Array(Math.ceil((input?.samples.length ?? 0) / 4) * 4);
  padded.set(input?.samples ?? []);
  return padded;
}

/** The number of values with which a worker answers a request. */
export function generatedLength(
  recipe: Recipe,
  { count, input, writing, imageSize }: GenerateRequest,
): number {
  if (input?.call === 'describe')
    return count * (recipe.describe!.features + recipe.describe!.classes);
  if (input?.call === 'predict')
    return translationsOf(recipe).reduce(
      (sum, each) => sum + count * elementCount(translatedShapes(each, imageSize!).output),
      0,
    );
  return count * (writing?.length ?? elementCount(sampleInput(recipe)!.spec.shape));
}
