/** The Modelfile of Ollama. Pure. */
import type { Logger } from '@lockstep/shared';
import { type ChatTemplate, goTemplate } from './go-template.ts';

interface Model {
  readonly ggufName: string;
  /** Undefined for a model without a chat template. */
  readonly chat: ChatTemplate | undefined;
  /** The system prompt that the model was trained with. */
  readonly systemPrompt: string | undefined;
  /** The texts of the tokens that end an answer. */
  readonly stops: readonly string[];
}

/** Undefined if Ollama would prompt the model otherwise than its training did. Logs why. */
export function modelfileOf(
  { ggufName, chat, systemPrompt, stops }: Model,
  log: Logger,
): string | undefined {
  const omit = (reason: string): undefined => {
    log.warn(`There is no Modelfile for Ollama, since ${reason}. Use llama.cpp.`);
  };
  const template = chat === undefined ? '{{ .Prompt }}' : goTemplate(chat, log);
  if (template === undefined)
    return omit("the model's chat template formats turns in several ways");
  if (systemPrompt !== undefined && chat !== undefined && !template.includes('$.System'))
    return omit('it would leave out the system prompt of the training');
  // A Modelfile has no way to escape quotes. Its texts end with a line that ends in three.
  if (/"""\s*[\r\n]/.test(systemPrompt ?? ''))
    return omit('a line of the system prompt ends in three quotes');
  const lines = [
    `FROM ./${ggufName}`,
    `TEMPLATE """${template}"""`,
    ...(systemPrompt === undefined ? [] : [`SYSTEM """${systemPrompt}"""`]),
    ...stops.map((stop) => `PARAMETER stop "${stop}"`),
    // Ollama's default punishes tokens of the prompt, which an answer often has to repeat.
    'PARAMETER repeat_penalty 1',
  ];
  return `${lines.join('\n')}\n`;
}
