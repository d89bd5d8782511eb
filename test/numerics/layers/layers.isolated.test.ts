/**
 * docs/reference/layers.md is what trying every layer of TF.js gave, on `jit`, `wasm` and native
 * TensorFlow, against TF.js's plain `cpu` backend, and which of them TensorFlow would refuse on a
 * GPU. Without the native addon its columns are not compared, or the test fails where
 * LOCKSTEP_REQUIRE_NATIVE=1 (CI). UPDATE_GOLDEN=1 rewrites the document.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { layerCases } from './cases.ts';
import { type Penalized, penaltyTolerance } from './penalty.ts';
import { bundledFile } from '../../support/bundled-program.ts';
import { refusedOperations } from '../../support/refused-operations.ts';
import type { Tried, TriedAll } from './try.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const file = `${root}docs/reference/layers.md`;
const hasNative = existsSync(
  `${process.env['LOCKSTEP_NATIVE_DIR'] || `${root}.native`}/tensorflow/build.json`,
);
/**
 * Largest difference allowed between two backends, relative to the largest number. Sums are added
 * in other orders, as in `test/conformance/`.
 */
const tolerance = 1e-4;

async function tryAll(backend: string): Promise<TriedAll> {
  const args = [...(await bundledFile(`${root}test/numerics/layers/try.ts`)), backend];
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd: root,
    maxBuffer: 2 ** 26,
    // The table says what users get. `jit` tries the layers with a limitation, which may run uncompiled.
    env: { ...process.env, LOCKSTEP_REQUIRE_COMPILING: '' },
  });
  return JSON.parse(stdout.slice(stdout.indexOf('{"layers"'))) as TriedAll;
}

/**
 * Largest difference between two lists of numbers, relative to the largest number; undefined if
 * there is nothing to compare with.
 */
function distance(
  found: readonly number[],
  wanted: readonly number[] | undefined,
): number | undefined {
  if (wanted === undefined) return undefined;
  if (found.length !== wanted.length) return Infinity;
  const largest = Math.max(...wanted.map(Math.abs));
  return Math.max(...found.map((value, index) => Math.abs(value - wanted[index]!))) / largest;
}

/**
 * The table's cell for a layer on one backend: whether it works, or how it fails. `others`: what
 * further backends gave.
 */
function verdict(tried: Tried, others: readonly Tried[]): string {
  const { values } = tried;
  if (values === undefined) return 'refused';
  if (!values.every(Number.isFinite)) return 'WRONG: not finite';
  const wanted = others.find((other) => other.values !== undefined)?.values;
  return (distance(values, wanted) ?? 0) <= tolerance
    ? 'works'
    : "WRONG: not what TF.js's cpu backend gives";
}

/** What a layer does under a gradient penalty on one backend, unless it works or was not tried. */
function faultUnderPenalty(penalized: Penalized | undefined): string | undefined {
  if (penalized?.reason !== undefined)
    return `refused under a penalty: ${shortened(penalized.reason)}`;
  return (penalized?.error ?? 0) <= penaltyTolerance
    ? undefined
    : 'WRONG under a penalty: not what finite differences give';
}

const refusedOnGpu = new Set(Object.values(refusedOperations).flat());

/** The table's cell for a layer on `cuda`, judged from the operations that it took on the CPU. */
function verdictOnGpu({ values, operations }: Tried): string {
  if (values === undefined) return 'refused';
  const refused = operations!.filter((operation) => refusedOnGpu.has(operation));
  return refused.length === 0 ? 'should work' : `refused: ${refused.join(', ')}`;
}

/**
 * An error message without the place, which is the same everywhere, and without what TF.js adds in
 * further lines.
 */
function shortened(reason: string): string {
  const sentence = reason
    .replace(
      /^Recipe 'one', (phase 'fit'|network 'net'|generate)( failed| cannot be built)?:?,? ?/,
      '',
    )
    .split('\n')[0]!;
  return sentence
    .replaceAll('|', '\\|')
    .replaceAll(/\d{3,}/g, 'N')
    .replace(/\. This is in (an unnamed|layer|\w+ layer number) .*/, '')
    .replace(/\.$/, '')
    .slice(0, 300);
}

interface Row {
  readonly name: string;
  /**
   * What the table says of a layer on each backend: `jit` and `wasm`; with the native addon also `tensorflow`
   * and `cuda`.
   */
  readonly cells: readonly string[];
}

const introduction = `# Layers

<!-- Made by test/numerics/layers/layers.isolated.test.ts. Do not edit: run it with UPDATE_GOLDEN=1. -->

These layers of TensorFlow.js, and Lockstep's own [\`causalAttention\`](recipes.md#attention), train on \`jit\`, \`wasm\` and \`tensorflow\`, and should
on \`cuda\`, also under a gradient penalty ("first": as the first layer of a network):

`;

const refused = `

## Refused on some backends

A network with one of these layers fails before training begins.

| layer | \`jit\` | \`wasm\` | \`tensorflow\` | \`cuda\` | why, and what to use |
|---|---|---|---|---|---|
`;

/** A case's name in Markdown: `conv2d, dilated` is the layer `conv2d`, used in a certain way. */
const labelOf = (name: string): string => name.replace(/^[^,]+/, '`$&`');
const works = ({ cells }: Row): boolean =>
  cells.every((cell) => cell === 'works' || cell === 'should work');

/** Writes the whole of docs/reference/layers.md. */
function documentLayers(rows: readonly Row[]): string {
  const names = rows.filter(works).map(({ name }) => labelOf(name));
  const lines = rows
    .filter((row) => !works(row))
    .map(
      ({ name, cells }) =>
        `| ${labelOf(name)} | ${cells.join(' | ')} | ${layerCases[name]!.limitation} |\n`,
    );
  return `${introduction}${names.join('; ')}.${refused}${lines.join('')}`;
}

/** Reads from a text that `documentLayers` wrote what it says of a layer on `jit` and `wasm`. */
function writtenOnCpu(document: string, name: string): string[] | undefined {
  const line = document.split('\n').find((each) => each.startsWith(`| ${labelOf(name)} | `));
  if (line !== undefined) return line.split(' | ').slice(1, 3);
  return document
    .slice(introduction.length, document.indexOf(refused) - 1)
    .split('; ')
    .includes(labelOf(name))
    ? ['works', 'works']
    : undefined;
}

describe('TF.js layer support', () => {
  let rows: Row[] = [];
  let forgotten: readonly string[] = [];

  before(async () => {
    assert.ok(
      hasNative || process.env['LOCKSTEP_REQUIRE_NATIVE'] !== '1',
      'there is no native addon: run npm run native',
    );
    const names = ['cpu', 'jit', 'wasm', ...(hasNative ? ['tensorflow'] : [])];
    // One after the other: each takes a core.
    const tried: TriedAll[] = [];
    for (const name of names) tried.push(await tryAll(name));
    const [cpu, ...backends] = tried;
    const onGpu = hasNative ? await tryAll('cuda') : undefined;
    ({ forgotten } = cpu!);
    rows = Object.keys(cpu!.layers).map((name) => {
      // `jit` tries few layers, and is compared with `wasm` on the others.
      const found = backends.map(({ layers }) => layers[name] ?? { ...backends[1]!.layers[name]! });
      const reference = layerCases[name]!.cpuIsWrong ? [] : [cpu!.layers[name]!];
      const cells = found.map(
        (each, index) =>
          faultUnderPenalty(backends[index]!.penalized[name]) ??
          verdict(each, [...reference, ...found.filter((other) => other !== each)]),
      );
      return {
        name,
        cells: onGpu === undefined ? cells : [...cells, verdictOnGpu(onGpu.layers[name]!)],
      };
    });
  });

  test('every layer of TF.js is tried', () => assert.deepEqual(forgotten, []));

  test('docs/reference/layers.md is up to date (UPDATE_GOLDEN=1 rewrites it)', () => {
    if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(file, documentLayers(rows));
    const document = readFileSync(file, 'utf8');
    if (hasNative) assert.equal(document, documentLayers(rows));
    for (const { name, cells } of rows)
      assert.deepEqual(writtenOnCpu(document, name), cells.slice(0, 2), name);
  });

  test('explains each layer that a backend refuses', () => {
    const unexplained = rows.filter((row) => !works(row) && !layerCases[row.name]!.limitation);
    assert.deepEqual(unexplained, []);
  });

  test('no layer silently gives wrong numbers', () => {
    const wrong = rows.filter(({ cells }) => cells.some((cell) => cell.startsWith('WRONG')));
    assert.deepEqual(wrong, []);
  });
});
