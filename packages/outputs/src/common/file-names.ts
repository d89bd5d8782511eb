/** The names of sample files and of their directories. */
import { parse } from 'node:path';

/** Turns a text that was typed into a part of a name. */
export const slugify = (text: string, most = 64): string =>
  text.slice(0, most).replaceAll(/[^\p{L}\p{N}-]/gu, '-');

/** Turns a file's name, without its folder and ending, into a part of another name. */
export const slugifyStem = (path: string): string => slugify(parse(path).name, 32);

/** Joins the parts of a directory's suffix that are present. Returns undefined if none is. */
export const joinSuffix = (...parts: readonly (string | undefined)[]): string | undefined =>
  parts.filter(Boolean).join('-') || undefined;

/** Pads an index with zeros, so that the names of `count` files sort by it. */
export function padIndex(index: number, count: number): string {
  return String(index).padStart(String(count - 1).length, '0');
}
