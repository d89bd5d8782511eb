/** Finds the resources of a run beside its recipe and its data: a tokenizer, and memory. */
import { totalmem } from 'node:os';
import { readTokenizer, type StoredTokenizer } from '@lockstep/data';
import { fetchTokenizer, isRemote } from '@lockstep/models';
import type { Logger } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { tokenizerBeside } from './initial-weights/read.ts';

/** The tokenizer of `--tokenizer`, or else the one that comes with the model of `--init-from`. */
export async function findTokenizer(
  { tokenizer, initFrom }: Pick<Options, 'tokenizer' | 'initFrom'>,
  log: Logger,
): Promise<StoredTokenizer | undefined> {
  if (tokenizer !== undefined)
    return readTokenizer(isRemote(tokenizer) ? await fetchTokenizer(tokenizer, log) : tokenizer);
  const beside = initFrom === undefined ? undefined : await tokenizerBeside(initFrom, log);
  if (beside === undefined) return undefined;
  log(`Text becomes tokens by ${beside}, which came with the weights of --init-from.`);
  return readTokenizer(beside);
}

/** The machine's memory, or what a container may use of it. */
export function memoryBytes(): number {
  const limit = process.constrainedMemory?.() ?? 0;
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem();
}
