/** The texts that a run generates during training, which waits for them. So they are short. */
import {
  byteTokenizer,
  defaultSamplingOptions,
  type TextFormat,
  textFormat,
  textGenerator,
} from '@lockstep/shared';
import type { Previewer } from '../common/output-kind.ts';
import type { RunDescription } from '../common/trained-model.ts';
import { compareAnswers, readChatFormat } from '../chat/answers.ts';
import { joinTexts, readRunTokenizer } from './texts.ts';

const previewCount = 3;

export async function createTextPreviewer(run: RunDescription): Promise<Previewer> {
  const { count, writing, texts } = await choosePrompts(run);
  return {
    title: 'Texts',
    format: 'txt',
    request: { count, writing },
    render: async (tokens) => ({ bytes: Buffer.from(joinTexts(texts(tokens))) }),
  };
}

/** A fine-tuned model gets prompts of its data. Other models begin with an empty prompt. */
async function choosePrompts({
  recipe,
  dataset: { chats },
  path,
}: RunDescription): Promise<TextFormat & { readonly count: number }> {
  if (textGenerator(recipe)!.decode !== undefined && chats !== undefined)
    return compareAnswers(recipe, await readChatFormat(path), chats);
  const tokenizer = await readRunTokenizer(path);
  // The tokens of other tokenizers have several bytes each.
  const length = tokenizer === byteTokenizer ? 100 : 40;
  return {
    ...textFormat(recipe, tokenizer, { ...defaultSamplingOptions, length }),
    count: previewCount,
  };
}
