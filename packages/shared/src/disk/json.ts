import type { z } from 'zod';

/** Code that walks a value takes the stack for each level. Real files have about ten. */
const maximumDepth = 100;

/** The error for JSON that is nested too deeply. Its message is the end of a sentence. */
export class NestingError extends SyntaxError {
  constructor() {
    super(`its lists and objects are nested more than ${maximumDepth} deep, which is the limit`);
  }
}

function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;
  return (Array.isArray(value) ? value : Object.values(value)).some((each) =>
    isDeeper(each, levels - 1),
  );
}

/** `JSON.parse` for the files of users. Throws a `SyntaxError`, which may be a `NestingError`. */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (isDeeper(value, maximumDepth)) throw new NestingError();
  return value;
}

/** The value that a JSON text holds; undefined if it is not JSON. `reviver`: as in `JSON.parse`. */
export function valueIn(text: string, reviver?: (key: string, value: unknown) => unknown): unknown {
  try {
    return JSON.parse(text, reviver);
  } catch {
    return undefined;
  }
}

/** The JSON object that a text holds; undefined for anything else. */
export function objectIn(text: string): Readonly<Record<string, unknown>> | undefined {
  const value = valueIn(text);
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Record<string, unknown>)
    : undefined;
}

/**
 * The first thing that is wrong with a value that does not fit its schema, and where in the value.
 */
export function explain(error: z.ZodError): string {
  const issue = error.issues[0]!;
  return `${issue.path.join('.') || 'all of it'}: ${issue.message}`;
}
