/** Follows `--init-from` back through the runs that a model's weights come from. */
import { join } from 'node:path';
import { isRemote } from '@lockstep/models/core';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { readRunConfig } from '../../storage/run/run-directory.ts';
import { type InitSource, parseInitFrom } from '../initial-weights/source.ts';
import { readRunMetadata, type RunMetadata } from '../run-metadata.ts';

/** The most runs through which `--init-from` is followed back. */
export const longestAncestry = 32;

export interface Ancestor {
  /** The value of `--init-from` that names it. */
  readonly text: string;
  readonly config: ConfigFile;
  readonly about: RunMetadata;
}

/** The runs that are still in their places, the nearest first. */
export async function listAncestors(
  source: Pick<InitSource, 'text' | 'nameOrPath'>,
): Promise<Ancestor[]> {
  const ancestors: Ancestor[] = [];
  let { text, nameOrPath } = source;
  while (ancestors.length < longestAncestry && !isRemote(nameOrPath)) {
    const config = await findRunConfig(nameOrPath);
    if (config === undefined) break;
    ancestors.push({ text, config, about: readRunMetadata(config) });
    if (typeof config.initFrom !== 'string') break;
    text = config.initFrom;
    ({ nameOrPath } = parseInitFrom(text));
  }
  return ancestors;
}

/** Reads the config.json of the run that `path` is, or is a checkpoint or a model of. */
async function findRunConfig(path: string): Promise<ConfigFile | undefined> {
  for (const up of ['', '..', '../..', '../../..']) {
    const config: ConfigFile = (await readRunConfig(join(path, up)).catch(() => undefined)) ?? {};
    if (readRunMetadata(config).datasetSha256 !== undefined) return config;
  }
  return undefined;
}
