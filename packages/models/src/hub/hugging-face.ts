/** Models by their names at huggingface.co (`hf:distilbert/distilgpt2`), fetched once into a folder of the user's cache. */
import { join, relative } from 'node:path';
import { cacheFolderOfUser, exists, LockstepError, type Say, tokenizerName } from '@lockstep/shared';
import { download } from './download.ts';
import { openNetwork } from './network.ts';
import { filesOf, indexFile, weightsFile } from '../formats/published-model.ts';

/** The name of a model at huggingface.co, `hf:OWNER/NAME`. No part can lead out of the cache. */
const pattern = /^hf:([A-Za-z0-9][\w.-]{0,95}\/[A-Za-z0-9][\w.-]{0,95})$/;

export function isRemote(source: string): boolean {
  return source.startsWith('hf:');
}

/** Adds `hf:` to a path that may have been meant as the name of a model; undefined if it cannot be one. */
export function asRemote(path: string): string | undefined {
  return pattern.test(`hf:${path}`) ? `hf:${path}` : undefined;
}

/** Downloads a model, unless it is there already. Resolves with the folder of its weights, config.json and tokenizer. */
export async function fetchModel(source: string, say: Say): Promise<string> {
  const { folder, fetch, refuse } = modelAt(source, say);
  const [weights, index] = [join(folder, weightsFile), join(folder, indexFile)];
  if (await exists(weights)) return folder;
  if (!(await exists(index))) {
    // The weights come last: a folder that has them is complete.
    await fetch('config.json');
    await fetch(tokenizerName);
    if (await fetch(weightsFile)) return folder;
    if (!(await fetch(indexFile)))
      refuse(`it has neither ${weightsFile} nor ${indexFile}. Save it with save_pretrained of transformers, and give that folder`);
  }
  for (const path of await filesOf(index))
    if (!(await exists(path)) && !(await fetch(relative(folder, path)))) refuse(`${relative(folder, path)} is missing there`);
  return folder;
}

export async function fetchTokenizer(source: string, say: Say): Promise<string> {
  const { folder, fetch, refuse } = modelAt(source, say);
  const path = join(folder, tokenizerName);
  if (!(await exists(path)) && !(await fetch(tokenizerName))) refuse(`it has no ${tokenizerName}. Name another model, or a file`);
  return path;
}

function modelAt(source: string, say: Say) {
  const refuse = (problem: string): never => {
    throw new LockstepError('init-invalid', `${source} cannot be fetched: ${problem}.`);
  };
  const name = pattern.exec(source)?.[1] ?? refuse('write OWNER/NAME, as in hf:distilbert/distilgpt2');
  const endpoint = process.env['HF_ENDPOINT'] || 'https://huggingface.co';
  if (!URL.canParse(endpoint) || !/^https?:$/.test(new URL(endpoint).protocol))
    throw new LockstepError('usage', `HF_ENDPOINT is '${endpoint}', which is no address of a mirror, such as https://huggingface.co.`);
  const site = endpoint.replace(/\/+$/, '');
  const token = process.env['HF_TOKEN']?.trim() || undefined;
  // `fetch` would repeat a token with a line break in its error message.
  const advice = 'Copy it anew from https://huggingface.co/settings/tokens.';
  if (token !== undefined && !/^[\x21-\x7e]*$/.test(token))
    throw new LockstepError('usage', `HF_TOKEN holds characters that no token has. ${advice}`);
  const network = openNetwork(new URL(site), process.env);
  const folder = join(cacheFolderOfUser(), 'lockstep', 'models', name);
  const access =
    token === undefined
      ? 'set HF_TOKEN to a token that may read it'
      : `see ${site}/${name} with the account of your HF_TOKEN, which may have to accept conditions`;
  /** Downloads a file of the model. Resolves with false if the model has no such file. */
  const fetch = async (file: string): Promise<boolean> => {
    const address = `${site}/${name}/resolve/main/${file.split('/').map(encodeURIComponent).join('/')}`;
    const found = await download({ address, network, token, path: join(folder, file), refuse, say });
    // Every model has a config.json.
    if (found === 'closed' || (found === 'missing' && file === 'config.json'))
      refuse(`${site} has no such model, or shows it only to some. Check the name, ${access}, or give a folder`);
    return found === 'there';
  };
  return { folder, fetch, refuse };
}
