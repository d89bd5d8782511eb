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
  SamplingContext,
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
  { model, onText }: SamplingContext,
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
  const { onToken, printUpTo } = createPrinter(format, onText);
  return {
    noun,
    // The first text is passed on as its tokens arrive.
    request:
      onText === undefined
        ? { count, writing: format.writing }
        : { count, writing: { ...format.writing, streams: true }, onToken },
    files: (tokens) => textFiles(format.texts(tokens)),
    texts(tokens) {
      const texts = format.texts(tokens);
      printUpTo(joinTexts(texts).slice(0, -1));
      return texts;
    },
  };
}

/** Reads a file of a run only once for each model, which may serve many requests. */
function readingOnce<Content>(read: (path: string) => Promise<Content>) {
  const contents = new WeakMap<object, Promise<Content>>();
  return (model: SamplingContext['model']): Promise<Content> => {
    // A model with other settings is another object, which shares this one.
    const key = model.dataset;
    if (!contents.has(key)) {
      contents.set(key, read(model.path));
      contents.get(key)!.catch(() => contents.delete(key));
    }
    return contents.get(key)!;
  };
}

const tokenizerOf = readingOnce(readRunTokenizer);
const chatFormatOf = readingOnce(readChatFormat);

/** Reads the tokenizer now, after which requests no longer need the run's directory. */
export async function prepareTexts(model: SamplingContext['model']): Promise<void> {
  await (textGenerator(model.recipe)!.decode === undefined ? tokenizerOf : chatFormatOf)(model);
}

async function chooseFormat(model: SamplingContext['model'], flags: Flags): Promise<TextFormat> {
  const { recipe, dataDecisions } = model;
  const { temperature, topK, topP, length } = { ...defaultsOf(decodingFlags), ...flags };
  const request = { prompt: flags.prompt ?? '', temperature, topK, topP, length };
  const { decode } = textGenerator(recipe)!;
  if (decode === undefined) return textFormat(recipe, await tokenizerOf(model), request);
  // One answer in a chat is decoded greedily, unless a flag asks for randomness.
  const isRandom = (flags.temperature ?? flags.seed ?? flags.topP) !== undefined;
  const isGreedy = decode.isChat && (flags.count ?? 1) === 1 && !isRandom;
  const { system = knownChatsOf(dataDecisions).system } = flags;
  return answerFormat(
    recipe,
    await chatFormatOf(model),
    isGreedy ? { ...request, temperature: 0 } : request,
    system,
  );
}

interface Printer {
  onToken(token: number, index: number): void;
  /** Prints the part of a text that has not been printed yet. */
  printUpTo(text: string): void;
}

function createPrinter({ textOf }: TextFormat, onText: SamplingContext['onText']): Printer {
  const streamed: number[] = [];
  let printed = 0;
  let decoded = 0;
  const printUpTo = (text: string): void => {
    if (text.length > printed) onText?.(text.slice(printed));
    printed = Math.max(printed, text.length);
  };
  return {
    printUpTo,
    onToken(token, index) {
      // A worker that is restarted sends its tokens again.
      if (index !== streamed.length) return;
      streamed.push(token);
      // The whole text is decoded each time, so a long one comes in longer pieces.
      if (streamed.length - decoded < streamed.length / 512) return;
      decoded = streamed.length;
      printUpTo(textOf(streamed));
    },
  };
}

async function* textFiles(texts: readonly string[]): OutputFiles {
  for (const [index, text] of texts.entries())
    yield [`${padIndex(index, texts.length)}.txt`, `${text}\n`];
}
