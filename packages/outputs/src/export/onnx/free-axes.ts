/**
 * Chooses which `null` axes of a network's inputs stay free in its export. A recurrent layer is
 * unrolled, for example, so its length must be fixed.
 */
import {
  type Apply,
  dataInputs,
  LockstepError,
  type LayersModel,
  type Recipe,
  stepName,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { lengthAxes } from '@lockstep/tensorflow';

/** A `null` in the shape of a network's input, after the batch axis. */
export interface NullAxis {
  readonly input: number;
  readonly axis: number;
}

/** For each `NullAxis`: the name of a free axis, or a fixed size. */
export type AxisChoice = readonly (string | number)[];

export const findNullAxes = ({ inputs }: LayersModel): NullAxis[] =>
  inputs.flatMap(({ shape }, input) =>
    shape.flatMap((size, axis) => (axis > 0 && size === null ? [{ input, axis }] : [])),
  );

/**
 * Translates a network with as many free axes as it allows. Axes share a name only if the network
 * needs them to be equal. `findTrainedSizes` returns undefined if training never calls the network.
 * Throws what `translate` throws, if that fails for the sizes of training too.
 */
export function withFreeAxes<Translated>(
  count: number,
  findTrainedSizes: () => readonly number[] | undefined,
  translate: (choice: AxisChoice) => Translated,
): Translated {
  const attempt = (choice: AxisChoice): Translated | undefined => {
    const names = [...new Set(choice.filter((each) => typeof each === 'string'))];
    if (names.length > lengthAxes.length) return undefined;
    try {
      return translate(
        choice.map((each) => (typeof each === 'string' ? lengthAxes[names.indexOf(each)]! : each)),
      );
    } catch (error) {
      if (error instanceof LockstepError && error.code === 'recipe-invalid') return undefined;
      throw error;
    }
  };
  if (count === 0) return translate([]);
  const own = Array.from({ length: count }, (_, index) => `axis ${index}`);
  const allFree = attempt(own);
  if (allFree !== undefined) return allFree;
  const sizes = findTrainedSizes();
  if (sizes === undefined) return translate(own.map(() => lengthAxes[0]));
  let choice: AxisChoice = sizes;
  let best = translate(choice);
  const tryToFree = (freer: AxisChoice): void => {
    const translated = attempt(freer);
    if (translated !== undefined) [choice, best] = [freer, translated];
  };
  for (const size of new Set(sizes))
    tryToFree(choice.map((each, index) => (sizes[index] === size ? `size ${size}` : each)));
  for (const [index, name] of own.entries()) tryToFree(choice.with(index, name));
  return best;
}

/**
 * Runs the recipe's losses on zeros until one calls the network, and returns the shapes of its
 * inputs in that call.
 */
export function findTrainedShapes(
  tf: Tf,
  recipe: Recipe,
  networks: object,
  name: string,
): readonly (readonly number[])[] | undefined {
  let shapes: number[][] | undefined;
  const network = (networks as Record<string, Apply>)[name]!;
  const noting = (...inputs: Tensor[]): never => {
    shapes = inputs.map(({ shape }) => shape);
    throw new Error('The shapes are known, so the rest of the loss is skipped');
  };
  const watched: unknown = Object.create(networks, {
    [name]: { value: Object.assign(noting, network) },
  });
  try {
    tf.tidy(() => {
      const zeros = [
        ...dataInputs(recipe).map(({ name: field, spec, dtype }) => [
          field,
          tf.zeros([2, ...spec.shape], dtype === 'int32' ? dtype : 'float32'),
        ]),
        ...Object.entries(recipe.inputs).map(([input, { shape }]) => [
          input,
          tf.zeros([2, ...shape]),
        ]),
      ];
      const context = {
        tf,
        networks: watched,
        [stepName]: tf.scalar(0),
        ...Object.fromEntries(zeros),
      };
      for (const phase of recipe.phases) phase.loss(context);
    });
  } catch (error) {
    if (shapes === undefined) throw error;
  }
  return shapes;
}
