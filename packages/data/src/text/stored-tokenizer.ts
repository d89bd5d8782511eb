/** Reads the tokenizer that `--tokenizer` names: a file, or the folder of a model. */
import { basename, dirname, join } from 'node:path';
import { decodeSettings, exists, sha256, type Tokenizer, tokenizerName } from '@lockstep/shared';
import { parseTokenizer, tokenizerOfParts } from './tokenizer-file.ts';
import { readWhole } from '../common/data-file.ts';
import { checkPath, refuseData } from '../common/refuse-data.ts';

export interface StoredTokenizer {
  readonly path: string;
  readonly json: string;
  readonly sha256: string;
}

/** The largest tokenizer that is read. Those for a hundred languages have 20 MB. */
const maximumBytes = 2 ** 28;
/** Names of the two files of older tokenizers, such as GPT-2's. */
const vocabularyName = 'vocab.json';
const mergesName = 'merges.txt';
const advice = `Save one as ${tokenizerName}, in Python with AutoTokenizer.from_pretrained(MODEL).save_pretrained(FOLDER).`;

/** Reads a tokenizer's JSON and computes its SHA-256, without parsing it. Throws `data-invalid`. */
export async function readTokenizer(path: string): Promise<StoredTokenizer> {
  const read = (file: string): string =>
    decodeSettings(readWhole(file, '--tokenizer'), file, 'data-invalid');
  const refuse = (file: string, problem: string): never => refuseData(`${file}: ${problem}`);
  const isFolder = (await checkPath(path, '--tokenizer')).isDirectory();
  const folder = isFolder ? path : dirname(path);
  const file = isFolder ? join(path, tokenizerName) : path;
  const vocabulary = join(folder, vocabularyName);
  const merges = join(folder, mergesName);
  const isOlder = isFolder ? !(await exists(file)) : basename(path) === vocabularyName;
  if (isOlder && (await exists(vocabulary)) && (await exists(merges))) {
    const json = tokenizerOfParts(read(vocabulary), read(merges));
    if (json === undefined)
      return refuse(vocabulary, `this vocabulary is not a byte-level BPE like GPT-2's. ${advice}`);
    return { path: vocabulary, json, sha256: sha256(json) };
  }
  if (isFolder && isOlder) refuse(path, `there is no ${tokenizerName} in this folder. ${advice}`);
  const facts = await checkPath(file, '--tokenizer');
  if (!facts.isFile() || facts.size > maximumBytes)
    refuse(file, `this is not a ${tokenizerName}. Check the path given to --tokenizer.`);
  const json = read(file);
  return { path: file, json, sha256: sha256(json) };
}

/**
 * The tokenizer that was parsed last. It is kept since a run opens its data several times, and
 * parsing takes up to seconds.
 */
let latest: { readonly sha256: string; readonly tokenizer: Promise<Tokenizer> } | undefined;

export function tokenizerOf({ path, json, sha256: own }: StoredTokenizer): Promise<Tokenizer> {
  if (latest?.sha256 !== own) latest = { sha256: own, tokenizer: parseTokenizer(json, path) };
  return latest.tokenizer;
}
