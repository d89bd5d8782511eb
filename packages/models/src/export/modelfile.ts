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

export function modelfileOf({ ggufName, chat, systemPrompt, stops }: Model, log: Logger): string {
  // A Modelfile has no way to escape quotes.
  const isQuotable = systemPrompt !== undefined && !/"""|"$/.test(systemPrompt);
  if (systemPrompt !== undefined && !isQuotable)
    log.warn(
      'The system prompt contains quotes that a Modelfile cannot hold: send the system prompt with each chat.',
    );
  const template = chat === undefined ? '{{ .Prompt }}' : goTemplate(chat, log);
  const lines = [
    `FROM ./${ggufName}`,
    ...(template === undefined ? [] : [`TEMPLATE """${template}"""`]),
    ...(isQuotable ? [`SYSTEM """${systemPrompt}"""`] : []),
    ...stops.map((stop) => `PARAMETER stop "${stop}"`),
    // Ollama's default punishes tokens of the prompt, which an answer often has to repeat.
    'PARAMETER repeat_penalty 1',
  ];
  return `${lines.join('\n')}\n`;
}
