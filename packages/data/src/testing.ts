/** Creates files of data for tests, and reads data sets. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { LockstepError, portablePath, type Recipe, system } from '@lockstep/shared';
import type { Dataset } from './common/dataset.ts';
import { readField } from './common/reading.ts';
import { sentenceOf } from './common/understanding.ts';
import type { DataPlan } from './loading/found.ts';
import { fromStored, newestReading, type StoredData, toStored } from './loading/stored-data.ts';
import { loadDataset, planData, type PlanRequest } from './plan-data.ts';

export function npy(type: string, shape: readonly number[], elements: NodeJS.TypedArray): Buffer {
  const text = `{'descr': '${type}', 'fortran_order': False, 'shape': (${shape.map((size) => `${size},`).join(' ')}), }`;
  const header = `${text.padEnd(117)}\n`;
  const bytes = Buffer.from(elements.buffer, elements.byteOffset, elements.byteLength);
  return Buffer.concat([
    Buffer.from('\x93NUMPY\x01\x00', 'latin1'),
    Buffer.from([header.length, 0]),
    Buffer.from(header),
    bytes,
  ]);
}

/** Creates an IDX file. Its elements are bytes unless `type` says otherwise. */
export function idx(shape: readonly number[], elements: Uint8Array, type = 0x08): Buffer {
  const header = Buffer.alloc(4 + 4 * shape.length);
  header.writeUInt32BE((type << 8) | shape.length, 0);
  shape.forEach((size, axis) => header.writeUInt32BE(size, 4 + 4 * axis));
  return Buffer.concat([header, elements]);
}

/**
 * Creates a small tokenizer.json like GPT-2's: all bytes, three words, and the token that ends a
 * text.
 */
export function tokenizerJson(): string {
  const isShown = (byte: number): boolean =>
    (byte > 32 && byte < 127) || (byte > 160 && byte !== 173);
  const bytes = Array.from({ length: 256 }, (_, byte) => byte);
  const hidden = bytes.filter((byte) => !isShown(byte));
  const tokens = bytes.map((byte) =>
    String.fromCodePoint(isShown(byte) ? byte : 256 + hidden.indexOf(byte)),
  );
  const all = [...tokens, 'th', 'the', 'Ġthe', '<|endoftext|>'];
  const byteLevel = { type: 'ByteLevel', add_prefix_space: false, trim_offsets: true };
  return JSON.stringify({
    added_tokens: [{ id: 259, content: '<|endoftext|>', special: true }],
    normalizer: null,
    pre_tokenizer: byteLevel,
    post_processor: byteLevel,
    decoder: byteLevel,
    model: {
      type: 'BPE',
      vocab: Object.fromEntries(all.map((token, id) => [token, id])),
      merges: ['t h', 'th e', 'Ġ the'],
    },
  });
}

export async function writeFiles(
  directory: string,
  files: Readonly<Record<string, Uint8Array | string>>,
): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), content);
  }
}

/** Reads all values of a field in a data set, by default of the first field. */
export function valuesOf(
  dataset: Pick<Dataset, 'count' | 'fields' | 'read'>,
  name = dataset.fields[0]!.name,
): number[] {
  const field = dataset.fields.find((each) => each.name === name)!;
  const ids = Uint32Array.from({ length: dataset.count }, (_, id) => id);
  return [...readField(dataset, field, ids)];
}

/** What a new run with this plan stores, as a resume gets it from config.json. */
export function storedOf({ spec }: DataPlan): StoredData {
  const data = toStored({ reading: newestReading, decisions: [], spec });
  return fromStored(JSON.parse(JSON.stringify(data)));
}

/** Loads a data set, with what a new run on it stores. */
export async function loadAsRun(request: PlanRequest): Promise<Dataset & { stored: StoredData }> {
  const plan = await planData(request);
  return { ...(await loadDataset(plan)), stored: storedOf(plan) };
}

export const textRecipe = (length: number, classes = 256): Recipe =>
  ({
    name: 'r',
    data: { tokens: { shape: [length], dtype: 'int32', classes } },
  }) as unknown as Recipe;

/** Reads text with `loadDataset`, and returns that of both splits together. */
export async function readText(path: string, more: Partial<PlanRequest> = {}): Promise<string> {
  let values: number[] = [];
  for (const split of ['train', 'test'] as const) {
    const dataset = await loadDataset({ path, split, recipe: textRecipe(2), ...more });
    values = values.concat(valuesOf(dataset));
    dataset.close();
  }
  // Samples have two tokens, the second of which is the first of the next sample.
  return Buffer.from([...values.filter((_, index) => index % 2 === 0), values.at(-1)!]).toString();
}

/** Writes a message as on Linux: with `/` in its paths, and with the quotes of sh in its advice. */
export function asOnLinux(message: string): string {
  if (system.shell === 'posix') return message;
  return portablePath(message).replaceAll(/(?<=--[a-z-]+ )"([^"]*)"/g, (_, word) =>
    /[^\w./:=,-]/.test(word) ? `'${word}'` : word,
  );
}

/**
 * Checks for `assert.rejects` and `assert.throws` that an error is `data-invalid`, and that its
 * message matches.
 */
export function refused(says: RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof LockstepError && error.code === 'data-invalid', String(error));
    assert.match(asOnLinux(error.message), says);
    return true;
  };
}

/** Returns the log's lines about a data set. */
export const said = ({ decisions = [], notes = [] }: Dataset): string =>
  [...decisions.map(sentenceOf), ...notes].join('\n');

/** The warnings among a data set's decisions. */
export const warnings = ({ decisions = [] }: Pick<Dataset, 'decisions'>): string[] =>
  decisions.filter(({ isWarning }) => isWarning).map(sentenceOf);

/**
 * Describes each sample of a data set with a file for each: 'train/1.png: cat: a red cat'. `random`
 * chooses among captions.
 */
export function samplesOf(dataset: Dataset, random = 0): string[] {
  return Array.from({ length: dataset.count }, (_, id) => {
    const words = dataset.fields
      .filter(({ names }) => names !== undefined)
      .map((field) => {
        const classes = readField(dataset, field, Uint32Array.of(id), Uint32Array.of(random));
        return Array.from(classes, (index) => field.names![index])
          .join(' ')
          .trim();
      });
    return [dataset.nameOf!(id), ...words].join(': ');
  });
}
