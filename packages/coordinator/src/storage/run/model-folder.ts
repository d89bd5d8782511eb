/**
 * A model as one folder, such as a run's model/: its networks, and all else that is needed to use
 * them. People publish it, also of a private run. So it has no path of this machine, no hash of the
 * data, and nothing of the optimizers or of the privacy key.
 */
import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { knownDataSchema } from '@lockstep/data/core';
import { isRemote } from '@lockstep/models/core';
import {
  argumentsSchema,
  explain,
  LockstepError,
  makeDirectory,
  objectIn,
  settingSchemas,
  sha256,
  systemErrorCode,
  writeFileAtomically,
} from '@lockstep/shared';
import { z } from 'zod';
import { migrateModel } from '../../migrate/index.ts';
import { modelDescriptionName } from './file-table.ts';
import { exportNetwork, filesOf, holdsFiles } from './model-export.ts';
import { exportsOf, type TrainedNetwork } from './results.ts';

/** Raised by any change that an older Lockstep would misread. */
const formatVersion = 1;
const hex = z.string().regex(/^[0-9a-f]{64}$/);
/** A path that stays within the folder. */
const innerPath = z
  .string()
  .refine((path) => path.split(/[/\\]/).every((part) => part !== '' && part !== '..'));

const descriptionSchema = z.object({
  /** The name of a built-in recipe, or that of the file in recipe-copy/. */
  recipe: innerPath,
  /** The hash of the code of a recipe that is a file. */
  codeSha256: hex.optional(),
  /** The recipe's arguments, if it is a function. */
  given: argumentsSchema.optional(),
  /** The frozen bases that the model computes with. `source`: `hf:OWNER/NAME@COMMIT`. */
  bases: z
    .record(innerPath, z.object({ sha256: hex, source: z.string().refine(isRemote).optional() }))
    .optional(),
  step: z.int().min(0),
  /** That of `--seed`, which decides samples. The noise of a private run does not come from it. */
  seed: settingSchemas.seed,
  /** These two decide how many texts are written at once. */
  batchSize: settingSchemas.batchSize,
  shardCount: settingSchemas.shardCount,
  backend: z.string(),
  isFineTuned: z.boolean(),
  data: knownDataSchema.extend({
    /** `--fields` and `--picture-size`. */
    fields: z.string().optional(),
    pictureSize: z.string().optional(),
    /** The shape that generated images have in the data, which a recipe may have flattened. */
    imageShape: z.array(z.int().min(1)).readonly().optional(),
  }),
});
export type ModelDescription = z.infer<typeof descriptionSchema>;

/** `files`: the SHA-256 of each of the folder's other files. */
const fileSchema = descriptionSchema.extend({ files: z.record(innerPath, hex) });

type Files = ReadonlyMap<string, Uint8Array>;

export interface ModelContents {
  readonly description: ModelDescription;
  readonly networks: readonly TrainedNetwork[];
  /** The tokenizer and the recipe's code, by their paths in the folder. */
  readonly inputs: Files;
}

const hashesIn = (folder: string, files: Files): [string, string][] =>
  [...files].map(([name, bytes]) => [folder + name, sha256(bytes)]);

/** The inputs, and last the description. */
function filesBeside(
  { description, inputs }: ModelContents,
  ofNetworks: [string, string][],
): Files {
  const files = Object.fromEntries([...ofNetworks, ...hashesIn('', inputs)]);
  // The schema gives the fields of a new run and of a resumed one the same order.
  const checked = fileSchema.parse({ ...description, files });
  const text = `${JSON.stringify({ formatVersion, ...checked }, undefined, 2)}\n`;
  return new Map([...inputs, [modelDescriptionName, Buffer.from(text)]]);
}

/** Writes or replaces a model. Other files in the folder stay. Throws `disk`. */
export async function writeModelFolder(path: string, contents: ModelContents): Promise<void> {
  const hashes: [string, string][] = [];
  for (const { directory, manifest, weights, state } of exportsOf(contents.networks)) {
    const files = await exportNetwork(join(path, directory), manifest, weights, state);
    hashes.push(...hashesIn(`${directory}/`, files));
  }
  for (const [name, bytes] of filesBeside(contents, hashes)) {
    await makeDirectory(dirname(join(path, name)));
    await writeFileAtomically(join(path, name), bytes);
  }
}

export async function isModelWritten(path: string, contents: ModelContents): Promise<boolean> {
  const hashes: [string, string][] = [];
  for (const { directory, manifest, weights, state } of exportsOf(contents.networks)) {
    const files = filesOf(manifest, weights, state);
    if (!(await holdsFiles(join(path, directory), files))) return false;
    hashes.push(...hashesIn(`${directory}/`, files));
  }
  return holdsFiles(path, filesBeside(contents, hashes));
}

export interface StoredModel {
  readonly description: ModelDescription;
  /** The files that the description lists, by their paths in the folder. */
  readonly files: Files;
  readonly hashes: Readonly<Record<string, string>>;
}

/** Reads and checks all files of a model. Throws `init-invalid`, naming the bad one. */
export async function readModelFolder(path: string): Promise<StoredModel> {
  function refuse(name: string, problem: string, advice = 'Copy the whole folder again'): never {
    const sentence = `The model is not usable: ${join(path, name)} ${problem}. ${advice}.`;
    throw new LockstepError('init-invalid', sentence);
  }
  async function read(name: string): Promise<Buffer> {
    try {
      // A pipe would block for ever.
      if ((await stat(join(path, name))).isFile()) return await readFile(join(path, name));
    } catch (error) {
      const code = systemErrorCode(error);
      if (code === undefined) throw error;
      refuse(name, code === 'ENOENT' ? 'is missing' : `cannot be read (${code})`);
    }
    return refuse(name, 'is not a regular file');
  }
  const stored = objectIn((await read(modelDescriptionName)).toString());
  if (stored === undefined) refuse(modelDescriptionName, 'is not a JSON object');
  if (Number(stored['formatVersion']) > formatVersion)
    refuse(modelDescriptionName, 'was written by a later version of Lockstep', 'Upgrade Lockstep');
  const checked = fileSchema.safeParse(migrateModel(stored));
  if (!checked.success)
    refuse(modelDescriptionName, `holds a bad value (${explain(checked.error)})`);
  const { files: hashes, ...description } = checked.data;
  const files = new Map<string, Uint8Array>();
  for (const [name, hash] of Object.entries(hashes)) {
    const bytes = await read(name);
    // Git may give a text the line ends of Windows.
    const isWhole =
      sha256(bytes) === hash ||
      (!name.endsWith('.bin') &&
        sha256(Buffer.from(bytes.toString('latin1').replaceAll('\r\n', '\n'), 'latin1')) === hash);
    if (!isWhole) refuse(name, `does not match its checksum in ${modelDescriptionName}`);
    files.set(name, bytes);
  }
  return { description, files, hashes };
}
