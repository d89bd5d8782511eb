/** Reads sections and tables of the project's Markdown files, for tests that compare them. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../support/harness.ts';

export function readPage(path: string): string {
  return readFileSync(join(root, path), 'utf8').replaceAll('\r\n', '\n');
}

/** Returns the text below a heading, up to the next heading of any level. */
export function readSection(path: string, heading: string): string {
  const section = readPage(path)
    .split(/^#+ /m)
    .find((each) => each.startsWith(`${heading}\n`));
  return section ?? assert.fail(`${path} has no heading '${heading}'`);
}

export interface Table {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export function findTables(text: string): Table[] {
  return (text.match(/(?:^\|.*\n)+/gm) ?? []).map((lines) => {
    const [header = [], , ...rows] = lines.trimEnd().split('\n').map(splitRow);
    return { header, rows };
  });
}

function splitRow(line: string): string[] {
  const cells = line.split(/(?<!\\)\|/).slice(1, -1);
  return cells.map((cell) => cell.trim());
}

/** Returns all that stands in backticks. */
export function findCodeSpans(text: string): string[] {
  return [...text.matchAll(/`([^`\n]+)`/g)].map((match) => match[1]!);
}
