/**
 * The evaluation `quality`, which any recipe that generates images can have without declaring it.
 * For each of some training images, a worker generates one, and returns the features of both.
 */
import { imageInput } from './data-inputs.ts';
import { judgedMetric } from './metric-order.ts';
import { type EvaluationSpec, pictureGenerator, type Recipe } from './recipe.ts';

export const qualityName = 'quality';
export const qualityMetrics = ['fid', 'coverage'] as const;
export type QualityScores = Readonly<Record<(typeof qualityMetrics)[number], number>>;

/** The length of an image's feature vector. */
export const qualityFeatures = 64;
/** The fewest and the most images of each kind that are compared. */
export const fewestQualityImages = 16;
export const mostQualityImages = 50_000;

/** Whether a recipe generates images. Spectrograms, clips and the rows of a table are none. */
export function generatesImages(recipe: Recipe): boolean {
  const input = pictureGenerator(recipe) && imageInput(recipe);
  return input !== undefined && input.spec.medium === undefined && recipe.columns === undefined;
}

/** Whether a recipe generates images, and has left the name of this evaluation free. */
export function canScoreQuality(recipe: Recipe): boolean {
  const isFree = (recipe.evaluations ?? []).every(({ name }) => name !== qualityName);
  return generatesImages(recipe) && isFree;
}

/** The index of this evaluation in a run: it follows those of the recipe. */
export function qualityIndex({ evaluations = [] }: Pick<Recipe, 'evaluations'>): number {
  return evaluations.length;
}

/** The inputs that it reads. An image is generated for the class or caption of its real partner. */
export function qualityInputs(recipe: Recipe): Pick<EvaluationSpec, 'inputs'> {
  const { conditionedOn, inputs } = recipe;
  const condition = conditionedOn === undefined ? [] : [conditionedOn];
  return { inputs: [imageInput(recipe)!.name, ...condition, ...Object.keys(inputs)] };
}

/** The name of an evaluation of a run, by its index. */
export function evaluationName(recipe: Pick<Recipe, 'evaluations'>, index: number): string {
  return recipe.evaluations?.[index]?.name ?? qualityName;
}

/** Whether a metric, as `--keep-best` has it, is a score of this evaluation. */
export function namesQuality(metric: string): boolean {
  const { evaluation = qualityName, name } = judgedMetric(metric) ?? {};
  return evaluation === qualityName && qualityMetrics.some((each) => each === name);
}
