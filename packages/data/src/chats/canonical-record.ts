/**
 * Translates the forms of providers (OpenAI's Responses, Anthropic, Gemini, Bedrock, Mistral), of
 * tables and of other trainers into the one that `exampleOf` reads: messages with `content`,
 * `reasoning_content` and `tool_calls`. What is not known is left for it to read or refuse.
 */
import { conversationNames } from '../text/texts-of-files.ts';
import { isObject, type Json, jsonText, parsedCell, presentIn } from './exact-json.ts';

/** Names of the fields that hold the parts of a task in their order, and its answer. */

export const taskNames = [
  'instruction',
  'prompt',
  'question',
  'query',
  'problem',
  'context',
  'input',
];
export const answerNames = [
  'chosen',
  'output',
  'response',
  'completion',
  'answer',
  'reply',
  'solution',
];

/** Other names of fields of a record, in lower case. */
const aliases: Readonly<Record<string, string>> = {
  contents: 'messages',
  systeminstruction: 'system',
  system_instruction: 'system',
  instructions: 'system',
  preferred_output: 'chosen',
  non_preferred_output: 'rejected',
  chosen_response: 'chosen',
  rejected_response: 'rejected',
  rejected_messages: 'rejected',
};

/** The field in which `canonicalRecord` lists the rejected answers of a record that has several. */
export const severalRejected = 'rejected answers';

const objectOf = (value: unknown): Json => (isObject(value) ? presentIn(value) : {});
const listOf = (value: unknown): readonly unknown[] =>
  Array.isArray(value) ? value : value === null || value === undefined ? [] : [value];

/** `record`: with names in lower case, and with its empty fields. */
export function canonicalRecord(raw: Json): Json {
  // OpenAI's preferences have the chat in `input`, and Vertex AI's batches in `request`.
  const holder = ['input', 'request'].find((name) =>
    ['messages', 'contents'].some((inner) => inner in objectOf(raw[name])),
  );
  const { [holder ?? '']: held, ...outer } = raw;
  const entries = Object.entries({ ...objectOf(held), ...outer }).map(
    ([name, value]) => [name.toLowerCase(), value] as const,
  );
  const record: Record<string, unknown> = Object.fromEntries(entries);
  for (const [alias, name] of Object.entries(aliases))
    if (alias in record) record[name] ??= record[alias];
  const tools = toolsOf(
    record['tools'] ?? record['functions'] ?? objectOf(record['toolconfig'])['tools'],
  );
  for (const name of [...conversationNames, 'history']) {
    const turns = parsedCell(record[name]);
    if (Array.isArray(turns)) record[name] = canonicalMessages(turns, tools);
  }
  if (areSeveralAnswers(record['rejected'], record['chosen']))
    record[severalRejected] = record['rejected'].map((each) => canonicalField(each ?? '', tools));
  for (const name of [...taskNames, ...answerNames, 'rejected'])
    if (name in record) record[name] = canonicalField(record[name], tools);
  // xLAM's answers are calls.
  const calls = listOf(parsedCell(record['answers']));
  if (calls.length > 0 && calls.every(isCall))
    record['answer'] ??= canonicalMessages([{ role: 'assistant', tool_calls: calls }], tools);
  // An answer that is null is still to be written. Where there is another, or a text, the column
  // belongs to other rows.
  const answers = answerNames.filter((name) => name in record);
  if (answers.length > 0 && [...answers, 'text'].every((name) => (record[name] ?? null) === null))
    record[answers[0]!] = '';
  const system = objectOf(record['system'])['parts'] ?? record['system'];
  if (Array.isArray(system))
    record['system'] = system.map((part) => objectOf(part)['text'] ?? part).join('\n\n');
  // Tables have `false` as text, and pandas may have made 0 of it.
  if (
    /^false$/i.test(String(record['label'])) ||
    (/^0(\.0)?$/.test(String(record['label'])) && 'completion' in record)
  )
    record['label'] = false;
  return { ...record, ...(tools.length > 0 ? { tools } : {}) };
}

const isCall = (value: unknown): boolean =>
  'name' in objectOf(value) && 'arguments' in objectOf(value);

function isMessage(value: unknown): boolean {
  const { role, from, type, ...others } = objectOf(value);
  if (role === undefined && from === undefined)
    return ['function_call', 'function_call_output', 'reasoning'].includes(String(type));
  return ['content', 'value', 'parts', 'tool_calls', 'function_call'].some(
    (name) => isObject(value) && (name in others || name in value),
  );
}

const isTextPart = (part: unknown): boolean => /^(\w+_)?text$/.test(String(objectOf(part)['type']));

/**
 * Whether `rejected` is a list of answers, rather than one: a chat, the parts of a text, or JSON
 * that the model is to write, as `chosen` then is too.
 */
function areSeveralAnswers(rejected: unknown, chosen: unknown): rejected is unknown[] {
  const isPlainList = (value: unknown): boolean =>
    Array.isArray(value) && !value.some((item) => isMessage(item) || isTextPart(item));
  return isPlainList(rejected) && !isPlainList(parsedCell(chosen));
}

/**
 * A prompt or an answer: messages, or text. Other lists and objects are text too, as when a model
 * is to extract JSON.
 */
function canonicalField(value: unknown, tools: readonly Json[]): unknown {
  const items = listOf(parsedCell(value));
  if (items.length > 0 && items.every(isMessage)) return canonicalMessages(items, tools);
  if (typeof value === 'string') return turnsOfTranscript(value) ?? value;
  return isObject(value) || (Array.isArray(value) && !value.some(isTextPart))
    ? jsonText(value)
    : value;
}

/** The turns of a chat that is one text, as in Anthropic's HH-RLHF. */
function turnsOfTranscript(text: string): Json[] | undefined {
  if (!text.startsWith('\n\nHuman: ')) return undefined;
  const turns = [...text.matchAll(/\n\n(Human|Assistant): ?(.*?)(?=\n\n(?:Human|Assistant):|$)/gs)];
  const messages = turns.map(([, speaker, content]) => ({ role: speaker!.toLowerCase(), content }));
  return messages.at(-1)!.content === '' ? messages.slice(0, -1) : messages;
}

/** Tools as OpenAI describes them, which is how templates and servers take them. */
function toolsOf(value: unknown): Json[] {
  const listed = parsedCell(value);
  const all = (isObject(listed) || Array.isArray(listed) ? listOf(listed) : [])
    .map(parsedCell)
    .filter(isObject);
  const declared = all.flatMap((tool) =>
    listOf(
      tool['functionDeclarations'] ?? tool['function_declarations'] ?? tool['toolSpec'] ?? tool,
    ),
  );
  return declared.map(objectOf).map((tool) => {
    if (!('function' in tool) && !('name' in tool)) return tool;
    const { type: _, ...flat } = tool;
    const {
      input_schema: ofAnthropic,
      inputSchema: ofOthers,
      ...described
    } = objectOf(tool['function'] ?? flat);
    const schema = parsedCell(
      described['parameters'] ?? ofAnthropic ?? objectOf(ofOthers)['json'] ?? ofOthers,
    );
    const inner = {
      ...described,
      ...(schema === undefined ? {} : { parameters: withoutGaps(schema) }),
    };
    return 'function' in tool
      ? { ...tool, function: inner }
      : { type: 'function', function: inner };
  });
}

/**
 * A JSON Schema without the nulls that Arrow adds for the fields of other rows. Only a default and
 * a constant can be null.
 */
function withoutGaps(schema: unknown): unknown {
  if (!isObject(schema)) return schema;
  const kept = Object.entries(schema).filter(
    ([name, each]) => each !== null || name === 'default' || name === 'const',
  );
  return Object.fromEntries(kept.map(([name, each]) => [name, withoutGaps(each)]));
}

/**
 * A call with its arguments as an object, and without the nulls that Arrow adds for the arguments
 * of other tools.
 */
function canonicalCall(call: unknown, tools: readonly Json[]): unknown {
  const outer = objectOf(parsedCell(call));
  const inner = objectOf(outer['function'] ?? outer);
  const { name } = inner;
  if (name === undefined) return call;
  const raw =
    parsedCell(inner['arguments'] ?? inner['parameters'] ?? inner['input'] ?? inner['args']) ?? '';
  const described = tools
    .map((tool) => objectOf(tool['function']))
    .find((tool) => tool['name'] === name);
  const { properties } = objectOf(described?.['parameters']);
  const isGap = ([key, value]: [string, unknown]): boolean =>
    value === null && isObject(properties) && !(key in properties);
  const own = isObject(raw)
    ? Object.fromEntries(Object.entries(raw).filter((entry) => !isGap(entry)))
    : raw;
  return {
    id: outer['call_id'] ?? outer['id'] ?? outer['toolUseId'],
    function: { name, arguments: own === '' ? {} : own },
  };
}

/** The content of a part of a message. */
type Part =
  | { readonly text: string }
  | { readonly thought: string }
  | { readonly call: unknown }
  | { readonly result: Json };

/** The text of a tool's result or of a thought, which may have parts again. */
function textIn(value: unknown): string {
  if (typeof value === 'string') return value;
  const parts = Array.isArray(value)
    ? value.map((each) => partOf(isObject(each) && 'json' in each ? jsonText(each['json']) : each))
    : [];
  const texts = parts.flatMap((part) => (part !== undefined && 'text' in part ? [part.text] : []));
  return texts.length > 0 && texts.length === parts.length ? texts.join('') : jsonText(value);
}

/**
 * Undefined for a part that cannot be learned, such as an image, and for a value that is no part.
 */
function partOf(value: unknown): Part | undefined {
  if (typeof value === 'string') return { text: value };
  const part = objectOf(value);
  const type = String(part['type']);
  const call = /^(tool_use|tool_call|function_call)$/.test(type)
    ? part
    : (part['functionCall'] ?? part['function_call'] ?? part['toolUse']);
  if (call !== undefined) return { call };
  const isResult = /^(tool_result|function_call_output)$/.test(type);
  const result = isResult
    ? part
    : (part['functionResponse'] ?? part['function_response'] ?? part['toolResult']);
  if (result !== undefined) {
    const { tool_use_id, toolUseId, call_id, id, name, content, output, response } =
      objectOf(result);
    const tool_call_id = tool_use_id ?? toolUseId ?? call_id ?? id;
    return {
      result: presentIn({
        role: 'tool',
        name,
        tool_call_id,
        content: textIn(content ?? output ?? response ?? ''),
      }),
    };
  }
  if (/^(redacted_)?(thinking|reasoning)$/.test(type)) {
    const thoughts = [
      part['thinking'],
      part['reasoning'],
      part['text'],
      part['content'],
      part['summary'],
    ].map(listOf);
    return {
      thought: (thoughts.find(({ length }) => length > 0) ?? [])
        .map((each) => textIn([each]))
        .join('\n\n'),
    };
  }
  if ('reasoningContent' in part)
    return {
      thought: textIn(objectOf(objectOf(part['reasoningContent'])['reasoningText'])['text'] ?? ''),
    };
  const text = part['text'] ?? part['refusal'] ?? part['value'] ?? part['content'];
  const isText =
    'type' in part
      ? /^((\w+_)?text|refusal)$/.test(type)
      : Object.keys(part).every((name) => /^(text$|thought)/.test(name));
  if (!isText || typeof text !== 'string') return undefined;
  return part['thought'] === true ? { thought: text } : { text };
}

/** Roles of messages that hold a call, or its result. */
const callRoles = /^(function|tool)_call$/;
const resultRoles = /^(tool|function|observation|ipython|(function|tool)_(response|results?))$/;

function roleOf(turn: unknown): string | undefined {
  const { role, from } = objectOf(turn);
  return [role, from].find((each) => typeof each === 'string')?.toLowerCase();
}

/**
 * One message, or several: the results of tools, which providers put into the user's message, each
 * become one.
 */
function canonicalMessage(turn: Json, tools: readonly Json[]): Json[] {
  const {
    role: raw,
    from,
    content,
    value,
    parts: ofGemini,
    refusal,
    tool_calls,
    function_call,
    function_calls,
    ...others
  } = presentIn(turn);
  const speaker = raw ?? from;
  const said = content ?? value ?? ofGemini ?? refusal;
  const role = roleOf(turn) ?? 'assistant';
  if (resultRoles.test(role) && ofGemini === undefined)
    return [{ ...others, role: 'tool', content: textIn(said ?? '') }];
  // Items of OpenAI's Responses that have no role are parts of an answer.
  const listed =
    speaker === undefined
      ? [turn]
      : callRoles.test(role)
        ? listOf(parsedCell(said)).map((each) => ({ toolUse: each }))
        : said;
  const parts = Array.isArray(listed) ? listed.map(partOf) : [];
  const hasParts = parts.length > 0 && parts.every((part) => part !== undefined);
  const known = hasParts ? parts : [];
  const thought = known.flatMap((part) => ('thought' in part ? [part.thought] : [])).join('\n\n');
  const results = known.flatMap((part) => ('result' in part ? [part.result] : []));
  const calls = [
    ...listOf(parsedCell(tool_calls ?? function_call ?? function_calls) || []),
    ...known.flatMap((part) => ('call' in part ? [part.call] : [])),
  ];
  const text = hasParts ? known.map((part) => ('text' in part ? part.text : '')).join('') : said;
  const isAnswer = /^(assistant|gpt|chatgpt|model|bot)$/.test(role) || callRoles.test(role);
  const message = {
    ...(speaker === undefined ? {} : others),
    role: isAnswer ? 'assistant' : speaker,
    // Gemini's parts have no type, by which an image would be refused.
    content:
      ofGemini !== undefined && !hasParts ? typed(ofGemini) : (text ?? (isAnswer ? '' : undefined)),
    ...(thought === '' ? {} : { reasoning_content: thought }),
    ...(calls.length === 0 ? {} : { tool_calls: calls.map((call) => canonicalCall(call, tools)) }),
  };
  return results.length > 0 && text === '' ? results : [...results, message];
}

const typed = (parts: unknown): Json[] =>
  listOf(parts).map((part) => ({ type: Object.keys(objectOf(part))[0], ...objectOf(part) }));

function canonicalMessages(turns: readonly unknown[], tools: readonly Json[]): unknown[] {
  const messages: unknown[] = [];
  /**
   * Whether the last message is a thought or a call that stood by itself, and belongs to one answer
   * with what is next to it.
   */
  let isPiece = false;
  for (const turn of turns) {
    const role = roleOf(turn);
    const isTranslated = role !== undefined || isMessage(turn);
    const standsAlone = isTranslated && (role === undefined || callRoles.test(role));
    for (const message of isTranslated ? canonicalMessage(turn as Json, tools) : [turn]) {
      const last = objectOf(messages.at(-1));
      const next = objectOf(message);
      const joins =
        (isPiece || standsAlone) && last['role'] === 'assistant' && next['role'] === 'assistant';
      messages.push(joins ? joined(messages.pop() as Json, next) : message);
    }
    isPiece = standsAlone;
  }
  return messages;
}

function joined(first: Json, second: Json): Json {
  const both = (name: string): unknown[] => [first[name], second[name]].filter(Boolean);
  const thoughts = both('reasoning_content');
  const calls = both('tool_calls').flat();
  return {
    ...first,
    ...second,
    content: both('content').map(textIn).join('\n\n'),
    ...(thoughts.length === 0 ? {} : { reasoning_content: thoughts.map(textIn).join('\n\n') }),
    ...(calls.length === 0 ? {} : { tool_calls: calls }),
  };
}
