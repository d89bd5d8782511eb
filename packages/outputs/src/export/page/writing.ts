import { parseTokenizer } from '@lockstep/data/core';
import {
  byteTokenizer,
  type Recipe,
  type TextRequest,
  textFormat,
  type Tokenizer,
  defaultSamplingOptions,
} from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';
import { byId, say, sayError } from './elements.ts';
import { loadWriter } from './writer.ts';
import { fetchFile } from './fetch-file.ts';

/**
 * Sets up the part of the page that writes texts. Resolves with the backend's name, once the model
 * is loaded.
 */
export async function showWriting(
  recipe: Recipe,
  run: ExportedRun,
  texts: NonNullable<ExportedRun['texts']>,
): Promise<string> {
  const tokenizer = await tokenizerOf(texts);
  const writer = await loadWriter(recipe, run);
  const read = createRequests();
  const button = byId('write');
  let underWay: { isStopped: boolean } | undefined;

  async function write(own: { readonly isStopped: boolean }): Promise<void> {
    const { set, ...request } = read();
    const { writing, textOf } = textFormat(recipe, tokenizer, request);
    const written: number[] = [];
    byId('text').textContent = request.prompt;
    say('Writing.');
    for await (const token of writer.write(set, writing)) {
      written.push(token);
      byId('text').textContent = textOf(written);
      if (own.isStopped) break;
    }
    say(`Text ${set}: ${written.length.toLocaleString('en')} tokens.`);
  }
  button.addEventListener('click', () => {
    // A text in progress ends after its next token.
    if (underWay !== undefined) return void (underWay.isStopped = true);
    underWay = { isStopped: false };
    button.textContent = 'Stop';
    void write(underWay)
      .catch(sayError)
      .finally(() => {
        underWay = undefined;
        button.textContent = 'Write';
      });
  });
  say('Say how the text begins, or leave that to the model.');
  byId('writing').hidden = false;
  return writer.backend;
}

/**
 * Returns a function that reads the settings of the next text. If they are those of the last, the
 * seed rises by one: another text.
 */
function createRequests(): () => TextRequest & { readonly set: number } {
  const field = (id: string): HTMLInputElement => byId(id) as HTMLInputElement;
  field('temperature').valueAsNumber = defaultSamplingOptions.temperature;
  field('length').valueAsNumber = defaultSamplingOptions.length;
  const read = () => ({
    ...defaultSamplingOptions,
    prompt: (byId('prompt') as HTMLTextAreaElement).value,
    temperature: numberIn(field('temperature')),
    length: numberIn(field('length')),
    set: numberIn(field('text-seed')),
  });
  let before = '';
  return () => {
    if (JSON.stringify(read()) === before)
      field('text-seed').valueAsNumber = (numberIn(field('text-seed')) + 1) % 2 ** 32;
    const request = read();
    before = JSON.stringify(request);
    return request;
  };
}

async function tokenizerOf({ tokenizer }: NonNullable<ExportedRun['texts']>): Promise<Tokenizer> {
  return tokenizer === undefined
    ? byteTokenizer
    : parseTokenizer(await (await fetchFile(tokenizer)).text(), tokenizer);
}

/** Reads a number from a field of the page, within its bounds. */
function numberIn(input: HTMLInputElement): number {
  const least = Number(input.min);
  const most = Number(input.max);
  const value = Math.min(most, Math.max(least, input.valueAsNumber || 0));
  const number = input.id === 'temperature' ? value : Math.floor(value);
  if (number !== input.valueAsNumber) input.valueAsNumber = number;
  return number;
}
