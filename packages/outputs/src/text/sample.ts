/** `coordinator sample` for text. Texts are printed, and each is written to a file. */
import { knownChatsOf } from '@lockstep/data/core';
import {
  defaultsOf,
  type OptionTable,
  type TextFormat,
  textFormat,
  textGenerator,
} from '@lockstep/shared';
import { padIndex } from '../common/file-names.ts';
import { anyText, checkSampleFlags, decodingFlags, promptFlag } from '../common/flags.ts';
import type {
  CommandContext,
  OutputFiles,
  SamplingPlan,
  TypedFlags,
} from '../common/output-kind.ts';
import { answerFormat, readChatFormat } from '../chat/answers.ts';
import { joinTexts, readRunTokenizer } from './texts.ts';

export const sampleFlags = {
  ...promptFlag,
  system: {
    defaultDescription: 'the one that all chats of the data have',
    describe: 'For chats: the system prompt',
    check: anyText,
  },
  ...decodingFlags,
} as const satisfies OptionTable;

type Flags = TypedFlags<typeof sampleFlags>;

export async function planTexts(
  { model, print }: CommandContext,
  flags: Flags,
): Promise<SamplingPlan> {
  const { decode } = textGenerator(model.recipe)!;
  const noun = decode?.isChat === true ? 'answers' : 'texts';
  const { count = 1 } = flags;
  const format = await chooseFormat(model, flags);
  const accepted = Object.keys(sampleFlags).filter(
    (name) => name !== 'system' || noun === 'answers',
  );
  checkSampleFlags(flags, accepted, model.recipe, noun);
  const { onToken, printUpTo } = createPrinter(format, print);
  return {
    noun,
    // A fine-tuned model is slow, so its first text is printed as the tokens arrive.
    request:
      decode === undefined
        ? { count, writing: format.writing }
        : { count, writing: { ...format.writing, streams: true }, onToken },
    files(tokens) {
      const texts = format.texts(tokens);
      printUpTo(joinTexts(texts));
      return textFiles(texts);
    },
  };
}

async function chooseFormat(model: CommandContext['model'], flags: Flags): Promise<TextFormat> {
  const { recipe, path, dataDecisions } = model;
  const { temperature, topK, topP, length } = { ...defaultsOf(decodingFlags), ...flags };
  const request = { prompt: flags.prompt ?? '', temperature, topK, topP, length };
  const { decode } = textGenerator(recipe)!;
  if (decode === undefined) return textFormat(recipe, await readRunTokenizer(path), request);
  // One answer in a chat is decoded greedily, unless a flag asks for randomness.
  const isRandom = (flags.temperature ?? flags.seed ?? flags.topP) !== undefined;
  const isGreedy = decode.isChat && (flags.count ?? 1) === 1 && !isRandom;
  const { system = knownChatsOf(dataDecisions).system } = flags;
  return answerFormat(
    recipe,
    await readChatFormat(path),
    isGreedy ? { ...request, temperature: 0 } : request,
    system,
  );
}

interface Printer {
  onToken(token: number, index: number): void;
  /** Prints the part of a text that has not been printed yet. */
  printUpTo(text: string): void;
}

function createPrinter({ textOf }: TextFormat, print: CommandContext['print']): Printer {
  const streamed: number[] = [];
  let printed = 0;
  const printUpTo = (text: string): void => {
    print(text.slice(printed));
    printed = Math.max(printed, text.length);
  };
  return {
    printUpTo,
    onToken(token, index) {
      // A worker that is restarted sends its tokens again.
      if (index !== streamed.length) return;
      streamed.push(token);
      printUpTo(textOf(streamed));
    },
  };
}

async function* textFiles(texts: readonly string[]): OutputFiles {
  for (const [index, text] of texts.entries())
    yield [`${padIndex(index, texts.length)}.txt`, `${text}\n`];
}
