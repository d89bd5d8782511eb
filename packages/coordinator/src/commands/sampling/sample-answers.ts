/**
 * `coordinator sample` for a fine-tuned language model: its answers, the first of which is printed
 * as its tokens come.
 */
import { systemPromptOf } from '@lockstep/data';
import type { TextRequest } from '@lockstep/shared';
import { answerFormat, chatFormatOfRun } from '../../reporting/answers.ts';
import { joinTexts } from '../../reporting/texts.ts';
import type { GenerateRequest } from '../trained/generate.ts';
import { type Files, textFiles } from './sample-files.ts';
import type { TrainedRun } from '../trained/trained-run.ts';

export interface AnswerRequest extends TextRequest {
  readonly count: number;
  /** Default: the system prompt of the training data, if all of its chats have the same. */
  readonly system: string | undefined;
}

export async function answersOf(
  { path, prepared }: TrainedRun,
  { count, system = systemPromptOf(prepared.plan.dataDecisions), ...asked }: AnswerRequest,
): Promise<{ readonly request: GenerateRequest; readonly files: (tokens: Float32Array) => Files }> {
  const { writing, textOf, texts } = answerFormat(
    prepared.recipe,
    await chatFormatOfRun(path),
    asked,
    system,
  );
  const streamed: number[] = [];
  let printed = 0;
  const printUpTo = (text: string): void => {
    process.stdout.write(text.slice(printed));
    printed = Math.max(printed, text.length);
  };
  const onToken = (token: number, index: number): void => {
    // A worker that is started again begins again.
    if (index !== streamed.length) return;
    streamed.push(token);
    printUpTo(textOf(streamed));
  };
  return {
    request: { count, writing: { ...writing, streams: true }, onToken },
    files(tokens) {
      const written = texts(tokens);
      printUpTo(joinTexts(written));
      return textFiles(written);
    },
  };
}
