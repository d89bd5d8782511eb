/**
 * classes.json: the classes that an exported generator has learned, and what to feed for each, or
 * those of a classifier.
 */
import { conditionOf, type DataClass, generatedClasses, nameFirst } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';

export const classesFile = 'classes.json';

export interface ExportedClasses {
  /** The input that selects the class. */
  readonly input: string;
  /** For an input of noise: the position, in each sample's numbers, of the one to replace. */
  readonly element?: number;
  /** By name. `feed` is what the input, or its element, is set to. */
  readonly classes: Readonly<
    Record<string, Omit<DataClass, 'name'> & { readonly feed: number | string }>
  >;
}

export interface PredictedClasses {
  /** The output that has a number for each class. */
  readonly output: string;
  /** Their names, in the order of those numbers. */
  readonly classes: readonly string[];
}

/** Undefined if the export cannot be asked for a class. */
export function describeClasses(
  { recipe, settings }: Pick<StoredRun, 'recipe' | 'settings'>,
  format: 'onnx' | 'tfjs',
): ExportedClasses | undefined {
  const { classes: spec } = conditionOf(recipe);
  const { classSelector: selector, conditionedOn, isClassOptional } = recipe;
  if (spec === undefined || spec.classes < 2) return undefined;
  if (format === 'onnx' && isClassOptional === true && selector === undefined) return undefined;
  const takesNames = format === 'onnx' && spec.names !== undefined;
  const entries = generatedClasses(recipe, settings.recipe.given).map(({ name, ...facts }) => {
    const feed = selector?.intervals[facts.index]!.median ?? (takesNames ? name : facts.index);
    return [name, { ...facts, feed }] as const;
  });
  return {
    ...(selector === undefined ? { input: conditionedOn! } : { input: selector.input, element: 0 }),
    classes: Object.fromEntries(entries),
  };
}

export const encodeClasses = (classes: ExportedClasses | PredictedClasses): string =>
  `${JSON.stringify(classes, undefined, 2)}\n`;

/** The line of an export's log. */
export function explainClasses({ input, element, classes }: ExportedClasses): string {
  const target = element === undefined ? input : `${input}[:, ${element}]`;
  return `Classes: ${nameFirst(Object.keys(classes), 10)}. To draw one, set ${target} to its "feed" in ${classesFile} (docs/guides/using-a-model.md).`;
}
