/**
 * The classes of a data set. Networks know a class by its index, files by its value, and people by
 * its name. Whatever turns one of the three into another does it here.
 */
import type { NumberSpec } from './recipe.ts';

export interface DataClass {
  /** The number that networks get or predict, from 0. */
  readonly index: number;
  /** A class that the data does not name is called by its value. */
  readonly name: string;
  /** The label in the data's files: a number, or the name itself. */
  readonly value: number | string;
  /** The number of training samples. Undefined if they were not counted, as in a private run. */
  readonly samples: number | undefined;
}

type Classes = Pick<NumberSpec, 'classes' | 'names' | 'values' | 'counts'>;

const isInteger = (name: string): boolean => /^-?\d{1,15}$/.test(name);

export const className = ({ names }: Classes, index: number): string =>
  names?.[index] ?? String(index);

export function listClasses(spec: Classes): DataClass[] {
  const { classes = 0, names = [], values, counts } = spec;
  const areNumbers = names.every(isInteger);
  return Array.from({ length: classes }, (_, index) => {
    const name = className(spec, index);
    const value = values?.[index] ?? (areNumbers ? Number(name) : name);
    return { index, name, value, samples: counts?.[index] };
  });
}

export const hasSamples = ({ samples }: DataClass): boolean => samples !== 0;

/**
 * Finds the class that a user means: by its name, in any letter case, or else by its value. A number
 * is an index only if no class has a number as its name or value.
 */
export function findClass(classes: readonly DataClass[], typed: string): DataClass | undefined {
  // macOS stores accents as separate characters.
  const plain = (name: string): string => name.normalize('NFC').toLowerCase();
  const named =
    classes.find(({ name }) => name === typed) ??
    classes.find(({ name }) => plain(name) === plain(typed));
  if (named !== undefined || !isInteger(typed)) return named;
  const numbered = classes.filter(({ value }) => isInteger(String(value)));
  return numbered.length === 0
    ? classes[Number(typed)]
    : numbered.find(({ value }) => Number(value) === Number(typed));
}

/**
 * Writes the numbers among class names as other data writes them, so that the label 7 of an array
 * and the folder 007 are one class.
 */
export function respellClasses(names: readonly string[], others: readonly string[]): string[] {
  const own = new Set(names);
  const theirs = new Set(others);
  const unmatched = new Map(
    others.filter((name) => isInteger(name) && !own.has(name)).map((name) => [Number(name), name]),
  );
  return names.map((name) => {
    if (theirs.has(name) || !isInteger(name)) return name;
    const spelling = unmatched.get(Number(name)) ?? name;
    unmatched.delete(Number(name));
    return spelling;
  });
}
