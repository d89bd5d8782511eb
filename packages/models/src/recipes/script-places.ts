/**
 * Leads from a call in a function that `fit` has copied back to its line in the script. A worker
 * knows only the place in the copy, such as `copy-1f3a09bc:5:14`. The script replaces that in an
 * error's message, so finding files and lines costs nothing unless training fails.
 */
import { findSourceMap, type SourceOrigin } from 'node:module';
import { relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Code } from './copied-values.ts';
import { definitionOf } from './outer-variables.ts';

const copiedPlace = /(copy-[\da-f]+):(\d+):(\d+)/;
/** The line at which a copy's code begins, after the head of `new Function` and its wrapper. */
const firstLine = 4;
/** So many characters at a call are searched for in the original, which lacks the copy's edits. */
const searchedLength = 4;

/** The function of the script that each code was last copied from. */
const originals = new Map<Code, WeakRef<object>>();

/** A line of a user's file, as messages name it. */
export function placeOf(url: string, line: number): string {
  const path = fileURLToPath(url);
  const near = relative('', path);
  return `${near.startsWith('..') ? path : near}:${line}`;
}

/** The name that stack traces have for a copy. Its hash is a plain one, since browsers load this too. */
export function nameCopy(code: Code): string {
  const hash = code.split('').reduce((sum, each) => (31 * sum + each.charCodeAt(0)) >>> 0, 0);
  return `copy-${hash.toString(16)}`;
}

/** On a worker: the innermost call in a stack trace that a copied function has made. */
export const placeInCopy = (call: Error): string | undefined =>
  copiedPlace.exec(call.stack ?? '')?.[0];

export function noteOriginal(code: Code, original: object): void {
  if (originals.get(code)?.deref() !== original) originals.set(code, new WeakRef(original));
}

/** In the script: turns each ' in copy-…' into ' in train.mjs:15', or removes it if no file has it. */
export function withPlacesInScript(sentence: string): string {
  return sentence.replaceAll(
    new RegExp(` in ${copiedPlace.source}`, 'g'),
    (_, name: string, line: string, column: string) => {
      const code = [...originals.keys()].find((each) => nameCopy(each) === name);
      const place =
        code && findPlace(code, offsetOf(code, Number(line) - firstLine, Number(column) - 1));
      return place === undefined ? '' : ` in ${place}`;
    },
  );
}

/** `line` and `column` count from 0. */
const offsetOf = (text: string, line: number, column: number): number =>
  text.split('\n', line).reduce((sum, each) => sum + each.length + 1, column);

function findPlace(code: Code, offset: number): string | undefined {
  const original = originals.get(code)!.deref();
  const definition = original && definitionOf(original);
  if (definition?.url.startsWith('file:') !== true) return undefined;
  const { url, source, lineNumber, columnNumber } = definition;
  const text = Function.prototype.toString.call(original);
  const start = source.lastIndexOf(text, offsetOf(source, lineNumber, columnNumber));
  const searched = code.slice(offset, offset + searchedLength);
  const parts = text.split(searched);
  const earlierFinds = code.slice(0, offset).split(searched).length - 1;
  if (start < 0 || parts.length < earlierFinds + 2) return undefined;
  const before = source.slice(0, start) + parts.slice(0, earlierFinds + 1).join(searched);
  const lines = before.split('\n');
  // TypeScript may have been compiled to other lines.
  const { fileName, lineNumber: mapped = lines.length }: Partial<SourceOrigin> =
    findSourceMap(url)?.findOrigin(lines.length, lines.at(-1)!.length + 1) ?? {};
  const file = fileName?.startsWith('file:') === false ? pathToFileURL(fileName).href : fileName;
  return placeOf(file ?? url, mapped);
}
