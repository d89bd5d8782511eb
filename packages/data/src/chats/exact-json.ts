/**
 * JSON whose numbers keep their digits. `JSON.parse` would make 20 of 20.0, and change the last
 * digits of a long identifier.
 */
import { NestingError, parseJson } from '@lockstep/shared';
import type { SchemaTree } from 'hyparquet';

/** A number that JavaScript would write otherwise than the file does. */
class ExactNumber {
  readonly digits: string;

  constructor(digits: string) {
    this.digits = digits;
  }

  toString(): string {
    return this.digits;
  }
}

export type Json = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is Json {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof ExactNumber)
  );
}

/**
 * The fields of an object that have a value: tables and Parquet files give all of their columns to
 * every row.
 */
export function presentIn(record: Json): Json {
  return Object.values(record).every(isPresent)
    ? record
    : Object.fromEntries(Object.entries(record).filter(([, value]) => isPresent(value)));
}

const isPresent = (value: unknown): boolean => value !== null && value !== undefined;

const hasExactNumber = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  (value instanceof ExactNumber || Object.values(value).some(hasExactNumber));

const numberOf = (digits: string): number | ExactNumber =>
  String(Number(digits)) === digits ? Number(digits) : new ExactNumber(digits);

/**
 * The key under which digits pass through `JSON.parse`: a code point that Unicode reserves for such
 * uses.
 */
const digitsKey = '\ufdd0';
/** A string may lack its end: otherwise a truncated line is searched again from each of its quotes. */
const stringsAndNumbers =
  /"[^"\\]*(?:\\.[^"\\]*)*"?|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|\bNaN\b/g;

/** Like `JSON.parse`, with exact numbers. NaN, which Python writes for an empty cell, is null. */
export function parseExactly(json: string): unknown {
  const wrapped = json.replaceAll(stringsAndNumbers, (token) => {
    if (token === 'NaN') return 'null';
    return token.startsWith('"') || typeof numberOf(token) === 'number'
      ? token
      : `{"${digitsKey}":"${token}"}`;
  });
  if (wrapped === json) return parseJson(json);
  try {
    return withExactNumbers(parseJson(wrapped));
  } catch (error) {
    if (error instanceof NestingError) throw error;
    // Throws again, with positions in the file's own text.
    return parseJson(json);
  }
}

function withExactNumbers(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withExactNumbers);
  if (!isObject(value)) return value;
  if (digitsKey in value) return numberOf(String(value[digitsKey]));
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, withExactNumbers(each)]),
  );
}

const pythonTokens =
  /"[^"\\]*(?:\\.[^"\\]*)*"|'[^'\\]*(?:\\.[^'\\]*)*'|\b(?:True|False|None)\b|array\(|(?:,\s*dtype=\w+)?\)|\}\s+(?=\{)/g;
const pythonWords: Readonly<Record<string, string>> = {
  True: 'true',
  False: 'false',
  None: 'null',
};

/**
 * JSON for a list or dictionary as Python prints it, which is how pandas writes one into a cell.
 * NumPy's arrays lack their commas.
 */
function jsonOfPython(printed: string): string {
  const escaped = (piece: string): string => {
    if (/^\\[xU]/.test(piece))
      return JSON.stringify(String.fromCodePoint(Number.parseInt(piece.slice(2), 16))).slice(1, -1);
    return piece === '"' ? '\\"' : piece.replace("\\'", "'");
  };
  return printed.replaceAll(pythonTokens, (token) => {
    if (/^["']/.test(token))
      return `"${token.slice(1, -1).replaceAll(/\\x\w{2}|\\U\w{8}|\\.|"/g, escaped)}"`;
    return token.startsWith('}') ? '},' : (pythonWords[token] ?? '');
  });
}

/**
 * The list or object that a text holds, as JSON or as Python prints it. Other values are returned
 * as they are. Throws a `NestingError`.
 */
export function parsedCell(value: unknown): unknown {
  if (typeof value !== 'string' || !/^\s*[[{]/.test(value)) return value;
  for (const asJson of [String, jsonOfPython])
    try {
      return parseExactly(asJson(value));
    } catch (error) {
      if (error instanceof NestingError) throw error;
      // It is written in the other way, or is a text that begins with a bracket.
    }
  return value;
}

/**
 * A value of a Parquet file with exact numbers. A struct has the fields of all rows there, so those
 * without a value are left out.
 */
export function exactParquetValue(value: unknown, { element, children }: SchemaTree): unknown {
  if (typeof value === 'bigint') return numberOf(String(value));
  if (typeof value === 'number' && Number.isNaN(value)) return null;
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && element.type === 'DOUBLE'
      ? numberOf(`${value}.0`)
      : value;
  // The items of a list lie two levels down.
  const item = children[0]?.children[0] ?? children[0] ?? { element, children, count: 1, path: [] };
  if (Array.isArray(value)) return value.map((each) => exactParquetValue(each, item));
  if (!isObject(value) || value instanceof Date || value instanceof Uint8Array)
    return value ?? null;
  const treeOf = (name: string): SchemaTree =>
    children.find((child) => child.element.name === name) ?? item;
  return Object.fromEntries(
    Object.entries(presentIn(value)).map(([name, each]) => [
      name,
      exactParquetValue(each, treeOf(name)),
    ]),
  );
}

/**
 * Has `write` write a value whose numbers stay exact. It gets ordinary numbers in their place,
 * which no data has and which every writer spells alike, and these are replaced in its text.
 */
export function writtenExactly<T>(value: T, write: (ordinary: T) => string): string {
  if (!hasExactNumber(value)) return write(value);
  const digits: string[] = [];
  const indices = new Map<string, number>();
  const standIns = (each: unknown): unknown => {
    if (each instanceof ExactNumber) {
      // Equal numbers stay equal: templates compare messages.
      if (!indices.has(each.digits)) indices.set(each.digits, digits.push(each.digits) - 1);
      return Number(`7.3091${String(indices.get(each.digits)).padStart(7, '0')}1e-291`);
    }
    if (Array.isArray(each)) return each.map(standIns);
    if (!isObject(each) || each instanceof Date || each instanceof Uint8Array) return each;
    return Object.fromEntries(Object.entries(each).map(([name, inner]) => [name, standIns(inner)]));
  };
  const text = write(standIns(value) as T);
  return text.replaceAll(/7\.3091(\d{7})1e-291/g, (_, index: string) => digits[Number(index)]!);
}

/** Like `JSON.stringify`, with exact numbers. */
export const jsonText = (value: unknown): string =>
  writtenExactly(value, (ordinary) => JSON.stringify(ordinary));
