/** Image-to-image translation: the recipes whose `predict` returns an image. */
import { type DataInput, dataInputs } from './data-inputs.ts';
import type { DataSpec, PredictSpec, RealSpec, Recipe } from './recipe.ts';

type ImageInput = DataInput & { readonly spec: RealSpec };

/** One direction in which a recipe translates images. */
export interface Translation {
  /** The recipe's function: `predict.output` is called `predict`. */
  readonly name: 'predict' | 'reverse';
  readonly input: ImageInput;
  readonly target: ImageInput;
  /** How many times as high and wide the output is as the input: above 1 for super-resolution. */
  readonly scale: number;
  readonly output: PredictSpec['output'];
}

/** Whether a field holds grey or colour images of shape [height, width, channels]. */
export function isImageSpec(spec: DataSpec | undefined): spec is RealSpec {
  return (
    spec !== undefined &&
    'range' in spec &&
    spec.medium === undefined &&
    spec.shape.length === 3 &&
    [1, 3].includes(spec.shape[2]!)
  );
}

/** Returns the whole factor from one [height, width] to another, or undefined if there is none. */
export function findScale(from: readonly number[], to: readonly number[]): number | undefined {
  const scale = to[0]! / from[0]!;
  return Number.isInteger(scale) && to[1] === scale * from[1]! ? scale : undefined;
}

/** Lists the directions in which a checked recipe translates images: none, one or two. */
export function translationsOf(recipe: Pick<Recipe, 'data' | 'real' | 'predict'>): Translation[] {
  const { predict } = recipe;
  if (predict === undefined || !isImageSpec(recipe.data?.[predict.target])) return [];
  const [input, target] = [predict.inputs[0], predict.target].map(
    (name) => dataInputs(recipe).find((each) => each.name === name) as ImageInput,
  ) as [ImageInput, ImageInput];
  const scale = findScale(input.spec.shape, target.spec.shape)!;
  const forward = { name: 'predict', input, target, scale, output: predict.output } as const;
  return predict.reverse === undefined
    ? [forward]
    : [forward, { name: 'reverse', input: target, target: input, scale, output: predict.reverse }];
}

/** The shapes of a translation's input and output, for one image of this height and width. */
export function translatedShapes(
  { input, target, scale }: Translation,
  [height, width]: readonly number[],
): Record<'input' | 'output', readonly [height: number, width: number, channels: number]> {
  return {
    input: [height!, width!, input.spec.shape[2]!],
    output: [scale * height!, scale * width!, target.spec.shape[2]!],
  };
}
