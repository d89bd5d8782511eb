/** Reads the numbers of a `config.json`, and refuses a wrong one by its name. */
import type { Json } from './architectures.ts';

/** Throws, with what follows "its config.json" in a sentence. */
export type Refuse = (problem: string) => never;

type ReadNumber = (name: string, fallback?: number) => number;

export const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export function readerOf(
  json: Json,
  refuse: Refuse,
): { readonly whole: ReadNumber; readonly positive: ReadNumber } {
  const reader =
    (kind: string, fits: (value: number) => boolean): ReadNumber =>
    (name, fallback) => {
      const value = json[name] ?? fallback;
      if (typeof value === 'number' && value > 0 && fits(value)) return value;
      return refuse(
        value === undefined
          ? `has no ${name}`
          : `has ${name} ${JSON.stringify(value)}, which is not a ${kind} above 0`,
      );
    };
  return {
    whole: reader('whole number', Number.isSafeInteger),
    positive: reader('number', Number.isFinite),
  };
}
