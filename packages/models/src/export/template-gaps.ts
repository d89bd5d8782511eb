/**
 * Finds out what a chat template writes between the contents of messages. Its code is not read:
 * chats of markers are written with it, and each text between two markers is noted with what was
 * true of the chat at that place. Pure.
 */

export type Message = {
  readonly role: 'system' | 'user' | 'assistant' | 'tool';
  readonly content: string;
  readonly reasoning_content?: string;
  readonly tool_call_id?: string;
  readonly tool_calls?: readonly {
    readonly type: 'function';
    readonly id: string;
    readonly function: { readonly name: string; readonly arguments: object };
  }[];
};

/** Writes a chat as training did, up to the beginning of the answer. It may throw. */
export type RenderPrompt = (messages: readonly Message[], tools?: readonly object[]) => string;

/** The content that follows a gap: a part of a message, or the end of the prompt. */
export type Slot = 'question' | 'answer' | 'name' | 'arguments' | 'result' | 'end';

/**
 * A condition on which the text of a gap may depend. `current`: the message is the last question,
 * or follows it. `thought`: it has reasoning. `results`: a tool has answered earlier in the chat.
 */
export type Fact =
  | 'system'
  | 'tools'
  | 'last'
  | 'current'
  | 'thought'
  | 'results'
  | `after ${Slot | 'start'}`;

export interface Gap {
  readonly slot: Slot;
  readonly facts: ReadonlySet<Fact>;
  /**
   * It may hold `marker`s of SYSTEM, THOUGHT, TOOL (twice), ID, and LASTID, which is the id of the
   * call or result before the gap.
   */
  readonly text: string;
}

/**
 * How JSON is written: on one line without spaces, with those of Python, or indented by so many.
 */
export type JsonStyle = 'compact' | 'spaced' | 2 | 4;

export interface Gaps {
  readonly gaps: readonly Gap[];
  /**
   * Undefined for what the template has not written. A result has a style if it is written as a
   * string of JSON.
   */
  readonly styles: Readonly<
    Partial<Record<'tool' | 'function' | 'arguments' | 'result', JsonStyle>>
  >;
}

export const marker = (name: string): string => `LOCKSTEP${name}MARKER`;

/**
 * A chat, a letter for each message: question, answer, call, two calls, call with a text, result.
 * Capitals have reasoning.
 */
export const shapes = {
  plain: ['q', 'qaq', 'qaqaq'],
  thoughts: ['qAq', 'qAqAq'],
  calls: ['qcr', 'qcraq', 'qaqcr', 'qcrcr', 'qcrcraq', 'qcraqcr', 'qprr', 'qprraq', 'qtr', 'qtraq'],
  callsWithThoughts: ['qCr', 'qCrCr', 'qCrAq', 'qCrCrAq', 'qTr', 'qTraq'],
} as const;

const toolOf = (name: string) => ({
  type: 'function',
  function: {
    name,
    description: 'A tool.',
    parameters: { type: 'object', properties: { key: { type: 'string' } }, required: ['key'] },
  },
});
const tools = [toolOf('first_tool'), toolOf('second_tool')];
const callArguments = { key: 'value', other: 'value' };
/** With a quotation mark, which shows whether the template escapes it. */
const resultText = `${marker('RESULT')}"`;

/** A place in a chat. Ids have nine characters, as Mistral's templates demand. */
interface Place {
  readonly slot: Slot;
  readonly turn: number;
  readonly id?: string;
}

function chatOf(shape: string): { readonly messages: Message[]; readonly places: Place[] } {
  const places: Place[] = [];
  const messages = shape.split('').map((letter, turn): Message => {
    const kind = letter.toLowerCase();
    const add = (...slots: Slot[]): string => {
      const id = `lockstp${String(places.length).padStart(2, '0')}`;
      places.push(...slots.map((slot) => ({ slot, turn, id })));
      return id;
    };
    if (kind === 'r') return { role: 'tool', content: resultText, tool_call_id: add('result') };
    const hasText = 'qat'.includes(kind);
    if (hasText) add(kind === 'q' ? 'question' : 'answer');
    const calls = Array.from({ length: { c: 1, t: 1, p: 2 }[kind] ?? 0 }, () =>
      add('name', 'arguments'),
    );
    return {
      role: kind === 'q' ? 'user' : 'assistant',
      // Mistral's template finds the last question by comparing it with the others.
      content: hasText ? marker(kind === 'q' ? `QUESTION${turn}` : 'ANSWER') : '',
      ...(letter !== kind && { reasoning_content: marker('THOUGHT') }),
      ...(calls.length > 0 && {
        tool_calls: calls.map((id) => ({
          type: 'function',
          id,
          function: { name: marker('NAME'), arguments: callArguments },
        })),
      }),
    };
  });
  return { messages, places: [...places, { slot: 'end', turn: messages.length }] };
}

function jsonIn(style: JsonStyle, value: unknown): string {
  if (typeof style === 'number') return JSON.stringify(value, undefined, style);
  return style === 'compact'
    ? JSON.stringify(value)
    : JSON.stringify(value).replaceAll(/[:,]/g, '$& ');
}

/** The text with a marker in place of each value of JSON in it. Notes their styles. */
function withMarkers(written: string, styles: Record<string, JsonStyle>): string {
  const values = [
    ...tools.map((tool) => ['tool', tool, 'TOOL'] as const),
    ...tools.map((tool) => ['function', tool.function, 'TOOL'] as const),
    ['arguments', callArguments, 'ARGUMENTS'] as const,
    ['result', resultText, 'RESULT'] as const,
  ];
  let text = written;
  for (const [kind, value, name] of values) {
    const style = (['compact', 'spaced', 2, 4] as const).find((each) =>
      text.includes(jsonIn(each, value)),
    );
    if (style !== undefined)
      text = text.replaceAll(jsonIn((styles[kind] = style), value), marker(name));
  }
  return text.replaceAll(resultText, marker('RESULT'));
}

export interface Probe {
  readonly shape: string;
  readonly hasSystem: boolean;
  readonly hasTools: boolean;
}

/** The gaps of all chats that the template accepts and writes whole. */
export function gapsOf(render: RenderPrompt, probes: readonly Probe[]): Gaps {
  const styles: Record<string, JsonStyle> = {};
  const gaps = probes.flatMap(({ shape, hasSystem, hasTools }): Gap[] => {
    const { messages, places } = chatOf(shape);
    const system = hasSystem ? [{ role: 'system', content: marker('SYSTEM') } as const] : [];
    const written = withMarkers(
      attempt(() => render([...system, ...messages], hasTools ? tools : undefined)) ?? '',
      styles,
    );
    const parts = written.split(
      new RegExp(marker(String.raw`(QUESTION|ANSWER|NAME|ARGUMENTS|RESULT)\d*`)),
    );
    const slots = [...parts.filter((_, index) => index % 2 === 1), 'END'];
    // A tool's name is left over if the template describes tools in a way of its own.
    if (
      slots.join().toLowerCase() !== places.map(({ slot }) => slot).join() ||
      written.includes('first_tool')
    )
      return [];
    return places.map(({ slot, turn, id }, index): Gap => {
      const before = places[index - 1];
      const facts: (Fact | false)[] = [
        `after ${before?.slot ?? 'start'}`,
        hasSystem && 'system',
        hasTools && 'tools',
        turn >= shape.length - 1 && 'last',
        turn >= shape.lastIndexOf('q') && 'current',
        messages[turn]?.reasoning_content !== undefined && 'thought',
        shape.slice(0, turn).includes('r') && 'results',
      ];
      const text = parts[2 * index]!.replaceAll(/lockstp\d\d/g, (found) =>
        marker(found === id ? 'ID' : 'LASTID'),
      );
      return { slot, facts: new Set(facts.filter((fact) => fact !== false)), text };
    });
  });
  return { gaps, styles };
}

/**
 * Renders a chat with `write`. Returns undefined if the template refuses the chat, as some refuse
 * system prompts or two calls at once.
 */
function attempt(write: () => string): string | undefined {
  try {
    return write();
  } catch {
    return undefined;
  }
}
