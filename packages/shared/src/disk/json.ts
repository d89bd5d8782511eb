import type { z } from 'zod';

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
