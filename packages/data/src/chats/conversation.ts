/**
 * Reads the forms in which data for fine-tuning is published, and gives messages as chat templates
 * take them.
 */
import { parseJson, shellWord } from '@lockstep/shared';
import { refuseData } from '../common/refuse-data.ts';
import { conversationNames } from '../text/texts-of-files.ts';
import { answerNames, canonicalRecord, severalRejected, taskNames } from './canonical-record.ts';
import { isObject, type Json, jsonText, parsedCell, presentIn } from './exact-json.ts';
import { reasoningColumns } from './usual-names.ts';

export interface ToolCall {
  readonly type: 'function';
  readonly id?: unknown;
  readonly function: { readonly name: string; readonly arguments: unknown };
}

export interface Message {
  readonly role: 'system' | 'user' | 'assistant' | 'tool';
  readonly content: string;
  readonly tool_calls?: readonly ToolCall[] | undefined;
  /** 0 for a turn of the assistant that is not to be learned, as in OpenAI's files. */
  readonly weight?: unknown;
  /** Other fields of the file's message, such as its reasoning. The template gets them too. */
  readonly [field: string]: unknown;
}

export interface Conversation {
  readonly messages: readonly Message[];
  /** Descriptions of the tools that the assistant may call. */
  readonly tools?: readonly unknown[] | undefined;
}

/**
 * The content of a record. `preference`: it has a rejected answer too, which is not read.
 * `disliked`: its only answer is marked as bad.
 */
export type Example = ({ readonly text: string } | Conversation) & {
  readonly remark?: 'preference' | 'disliked';
};

export interface RecordOptions {
  /** `--fields`, such as `prompt=review,completion=stars`. */
  readonly renames?: string | undefined;
  /** Whether the recipe learns from pairs, which `pairOf` reads. */
  readonly hasPairs?: boolean;
}

/** A prompt with its chosen answer, and with each rejected one. */
export interface Pair {
  readonly chosen: Conversation;
  /** Empty if the record has no rejected answer. */
  readonly rejected: readonly Conversation[];
}

const speakers: Readonly<Record<Message['role'], readonly string[]>> = {
  system: ['system', 'developer'],
  user: ['user', 'human', 'prompter'],
  assistant: ['assistant', 'gpt', 'chatgpt', 'model', 'bot', 'function_call'],
  tool: ['tool', 'observation', 'function', 'function_response', 'ipython'],
};

const isTurn = (value: unknown): boolean => isObject(value) && ('role' in value || 'from' in value);

/** The fields of a record by their usual names, in lower case, without those that have no value. */
function fieldsOf(value: unknown, location: string, { renames }: RecordOptions): Json {
  if (Array.isArray(value)) return fieldsOf({ messages: value }, location, {});
  if (!isObject(value))
    refuseData(`${location} is not a JSON object with a chat, as in ${canonicalChat}.`);
  const named = renames === undefined ? value : renamed(value, renames, location);
  const lowered = Object.fromEntries(
    Object.entries(named).map(([name, each]) => [name.toLowerCase(), each]),
  );
  return presentIn(canonicalRecord(lowered));
}

/** Reads one record. `location` names its file and line. Throws `data-invalid`. */
export function exampleOf(value: unknown, location: string, reading: RecordOptions = {}): Example {
  return (
    exampleIn(fieldsOf(value, location, reading), location) ??
    refuseData(`${location} has no chat. ${adviceFor(value as Json)}`)
  );
}

/**
 * Reads a record of preferences. Without `chosen`, the last answer of its chat is the chosen one.
 * Throws `data-invalid`.
 */
export function pairOf(value: unknown, location: string, reading: RecordOptions = {}): Pair {
  const record = fieldsOf(value, location, reading);
  const chatIn = (fields: Json): Conversation => {
    const example = exampleIn(fields, location);
    if (example !== undefined && 'messages' in example) return example;
    const problem = 'rejected' in record ? 'two answers, and no prompt for them' : 'no pair';
    return refuseData(`${location} has ${problem}. ${pairAdviceFor(value)}`);
  };
  const several = record[severalRejected] as unknown[] | undefined;
  const answers = several ?? ('rejected' in record ? [record['rejected']] : []);
  return {
    chosen: chatIn(record),
    rejected: answers.map((chosen) => chatIn({ ...record, chosen })),
  };
}

/** Undefined if the record has neither a chat nor a text. */
function exampleIn(record: Json, location: string): Example | undefined {
  const remark = 'rejected' in record ? { remark: 'preference' as const } : {};
  const isRated = 'completion' in record || conversationNames.some((name) => name in record);
  const disliked = record['label'] === false && isRated ? { remark: 'disliked' as const } : {};
  const turns = turnsOf(record, location);
  if (turns === undefined) {
    const text = record['text'] ?? record['tokens'] ?? record['chosen'];
    return typeof text === 'string' ? { text, ...remark } : undefined;
  }
  const system = record['system'] ?? record['system_prompt'];
  const first =
    typeof system === 'string' && system !== '' && turns[0]?.role !== 'system'
      ? [{ role: 'system', content: system } as const]
      : [];
  const tools = parsedIfJson(record['tools'] ?? record['functions']);
  // A column of reasoning belongs to the last answer.
  const thought = reasoningColumns
    .map((name) => record[name])
    .find((each) => typeof each === 'string' && each.trim() !== '');
  const last = turns.at(-1);
  const all =
    thought !== undefined && last?.role === 'assistant'
      ? [...turns.slice(0, -1), { reasoning_content: thought, ...last }]
      : turns;
  return {
    messages: [...first, ...all],
    ...(Array.isArray(tools) && tools.length > 0 ? { tools } : {}),
    ...remark,
    ...disliked,
  };
}

/**
 * The fields of a record that are not learned: it is read in the same way without them, and they do
 * not merely repeat what another field holds.
 */
export function unreadFields(value: unknown, reading: RecordOptions = {}): string[] {
  const read = (record: unknown): unknown => {
    try {
      return (reading.hasPairs ? pairOf : exampleOf)(record, '', reading);
    } catch {
      return undefined;
    }
  };
  const whole = read(value);
  const learned = new Set(contentsIn(whole));
  const isRepeated = (field: unknown): boolean => {
    const texts = typeof field === 'string' ? [field] : contentsIn(field);
    return texts.length > 0 && texts.every((text) => learned.has(text));
  };
  const entries = isObject(value) ? Object.entries(presentIn(value)) : [];
  const isUnread = (name: string): boolean =>
    JSON.stringify(read(Object.fromEntries(entries.filter(([other]) => other !== name)))) ===
    JSON.stringify(whole);
  return entries.flatMap(([name, each]) =>
    !/^(""|\[\]|true)$/.test(JSON.stringify(each)) && !isRepeated(each) && isUnread(name)
      ? [name]
      : [],
  );
}

/** The texts of all messages in a value. */
function contentsIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(contentsIn);
  if (!isObject(value)) return [];
  const text = value['content'] ?? value['value'];
  return typeof text === 'string' ? [text] : Object.values(value).flatMap(contentsIn);
}

const canonicalChat =
  '{"messages": [{"role": "user", "content": "..."}, {"role": "assistant", "content": "..."}]}';

function adviceFor(record: Json): string {
  const names = Object.keys(record).filter((name) => !/(^|_)id$|rejected/i.test(name));
  const chat = names.find((name) => Array.isArray(record[name]) && record[name].some(isTurn));
  if (chat !== undefined)
    return `Name the field with the messages, as in --fields ${shellWord(`messages=${chat}`)}.`;
  if (names.length < 2)
    return `Make it ${canonicalChat}${names.length === 0 ? '' : `, or learn it as text with --fields ${shellWord(`text=${names[0]}`)}`}.`;
  const prompt =
    names.find((name) => [...taskNames, ...conversationNames].includes(name.toLowerCase())) ??
    names[0];
  const flag = shellWord(
    `prompt=${prompt},completion=${names.findLast((name) => name !== prompt)}`,
  );
  return `It has ${Object.keys(record).join(', ')}. Say which is the prompt and which the answer, as in --fields ${flag}, or make it ${canonicalChat}.`;
}

/** Says how to give pairs, with the fields of `value` that could be their parts. */
export function pairAdviceFor(value?: unknown): string {
  const record = isObject(value) ? value : {};
  const names = Object.keys(record).filter((name) => {
    const field = record[name];
    const isText = typeof field === 'string' || [field].flat().some(isTurn);
    return isText && !/(^|_)id$|^(system|history)$/i.test(name);
  });
  const prompt =
    names.find((name) => taskNames.includes(name.toLowerCase())) ??
    (names.length > 2 ? names[0] : undefined);
  const answers = names.filter((name) => name !== prompt);
  const rejected = answers.find((name) => /reject|worse|bad|neg|los/i.test(name)) ?? answers.at(-1);
  const chosen = answers.findLast((name) => name !== rejected);
  const fields =
    chosen === undefined
      ? 'prompt=question,chosen=better,rejected=worse'
      : `${prompt === undefined ? '' : `prompt=${prompt},`}chosen=${chosen},rejected=${rejected}`;
  return `Give each line a prompt, chosen and rejected, or say which fields these are, as in --fields ${shellWord(fields)}.`;
}

const otherNames = [
  'rejected',
  'reasoning',
  'label',
  'system',
  'history',
  'tools',
  'text',
  'tokens',
];

function renamed(record: Json, renames: string, location: string): Json {
  const pairs = renames.split(',').map((pair) => pair.split('=') as [string, string]);
  const ownName = (name: string): string | undefined =>
    Object.hasOwn(record, name)
      ? name
      : Object.keys(record).find((own) => own.toLowerCase() === name.toLowerCase());
  for (const [name, from] of pairs) {
    if (![...conversationNames, ...taskNames, ...answerNames, ...otherNames].includes(name))
      refuseData(
        `--fields ${renames}: chats have no field '${name}'. Their fields are prompt, completion, reasoning, chosen, rejected, system, messages and text.`,
      );
    if (ownName(from) === undefined)
      refuseData(
        `--fields ${renames}: ${location} has no field '${from}'. Its fields are ${Object.keys(record).join(', ')}.`,
      );
  }
  const sources = pairs.map(([, from]) => ownName(from)!);
  const context = Object.entries(record).filter(
    ([name, each]) => !sources.includes(name) && isContext(name, each),
  );
  return Object.fromEntries([
    ...context,
    ...pairs.map(([name], index) => [name, record[sources[index]!]] as const),
  ]);
}

/** Whether a field is what comes before a prompt. A `history` that is no list is something else. */
const isContext = (name: string, value: unknown): boolean =>
  /^system(_prompt)?$/i.test(name) ||
  (/^(history|tools)$/i.test(name) && Array.isArray(parsedCell(value)));

/** The turns of a record. Undefined if it has neither a conversation nor a task with its answer. */
function turnsOf(record: Json, location: string): Message[] | undefined {
  const valuesOf = (names: readonly string[]): unknown[] =>
    names.flatMap((name) => (name in record ? [record[name]] : []));
  const [listed] = valuesOf(conversationNames).map(parsedIfJson);
  if (listed !== undefined && !Array.isArray(listed))
    refuseData(`${location}: its chat is not a list of messages. ${adviceFor(record)}`);
  const whole = listed && messagesOf(listed, location);
  const hasAnswer = whole?.at(-1)?.role === 'assistant';
  const isReplaced = hasAnswer ? hasChosen(record) : 'chosen' in record;
  if (whole !== undefined && !isReplaced) return whole;
  const answers = answerNames.filter((name) => name in record);
  if (answers.length === 0) return undefined;
  if (answers.length > 1 && answers[0] !== 'chosen')
    refuseData(
      `${location} has several answers: ${answers.join(', ')}. Say which is to be learned, as in --fields prompt=NAME,completion=${answers[0]}.`,
    );
  const answer = asTurns(record[answers[0]!], 'assistant', location);
  // The chosen one of two conversations may repeat the prompt.
  if (answer[0] !== undefined && answer[0].role !== 'assistant') return answer;
  const parts = valuesOf(taskNames);
  if (whole === undefined && parts.length === 0) return undefined;
  const task = promptOf(whole, parts, location);
  // Only the completion is learned, also if the prompt has answers in it.
  return [
    ...historyOf(record, location),
    ...task.map((message) => ({ ...message, weight: 0 })),
    ...answer,
  ];
}

/** Whether `chosen` is an answer: neither a mark, nor the empty cell of a column of other rows. */
const hasChosen = ({ chosen, rejected }: Json): boolean =>
  chosen !== undefined && typeof chosen !== 'boolean' && (chosen !== '' || rejected !== undefined);

/**
 * Returns the prompt of an answer: the record's chat without its own last answer, or else the
 * `parts` of its task. A chat that has an answer, and lacks the task, is another chat.
 */
function promptOf(
  chat: Message[] | undefined,
  parts: readonly unknown[],
  location: string,
): Message[] {
  if (chat !== undefined && chat.at(-1)?.role !== 'assistant') return chat;
  const textsOf = (): string[] => parts.map((part) => textOf(part, location)).filter(Boolean);
  const joined = (texts: readonly string[]): string => [...new Set(texts)].join('\n\n');
  const task = asTurns(parts.find(Array.isArray) ?? joined(textsOf()), 'user', location);
  const asked = task.at(-1)?.content ?? '';
  return chat !== undefined && (asked === '' || chat.some(({ content }) => content === asked))
    ? chat.slice(0, -1)
    : task;
}

function asTurns(value: unknown, role: Message['role'], location: string): Message[] {
  return [value].flat().some(isTurn)
    ? messagesOf([value].flat(), location)
    : [{ role, content: textOf(value, location) }];
}

/** Alpaca's earlier turns: pairs of a question and its answer. */
function historyOf(record: Json, location: string): Message[] {
  const history = parsedIfJson(record['history'] || []);
  if (!Array.isArray(history))
    refuseData(`${location}: its history is not a list. Make it [["question", "answer"], ...].`);
  return history.flatMap((pair: unknown): Message[] =>
    Array.isArray(pair) && pair.length === 2
      ? [...asTurns(pair[0], 'user', location), ...asTurns(pair[1], 'assistant', location)]
      : messagesOf([pair], location),
  );
}

function messagesOf(turns: readonly unknown[], location: string): Message[] {
  return turns.flatMap((turn, index): Message | Message[] => {
    // LIMA has the texts alone, by turns, and Capybara a question with its answer.
    if (typeof turn === 'string')
      return { role: index % 2 === 0 ? 'user' : 'assistant', content: turn };
    if (isObject(turn) && 'input' in turn && 'output' in turn)
      return [
        ...asTurns(turn['input'], 'user', location),
        ...asTurns(turn['output'], 'assistant', location),
      ];
    const where = `${location}, message ${index + 1}`;
    const {
      role: raw,
      from,
      content,
      value,
      tool_calls,
      function_call,
      ...others
    } = isObject(turn) ? presentIn(turn) : ({} as Json);
    const speaker = raw ?? from;
    if (typeof speaker !== 'string')
      refuseData(`${where} has no role. Make it {"role": "user", "content": "..."}.`);
    const role = (Object.keys(speakers) as Message['role'][]).find((each) =>
      speakers[each].includes(speaker.toLowerCase()),
    );
    if (role === undefined)
      refuseData(
        `${where} has the role '${speaker}'. The role must be system, user, assistant or tool.`,
      );
    const said = content ?? value;
    const isCall = speaker === 'function_call';
    const calls = [
      (isCall ? parsedIfJson(said) : parsedIfJson(tool_calls ?? function_call)) ?? [],
    ].flat();
    if (calls.length > 0)
      return {
        ...others,
        role,
        content: isCall ? '' : textOf(said ?? '', where),
        tool_calls: calls.map((call) => toolCallOf(call, where)),
      };
    if (said === undefined)
      refuseData(`${where} has no content. Make it {"role": "${role}", "content": "..."}.`);
    return { ...others, role, content: textOf(said, where) };
  });
}

/** Templates take the arguments as an object, and OpenAI's files have them as text. */
function toolCallOf(call: unknown, location: string): ToolCall {
  const { id, function: inner = call } = isObject(call) ? presentIn(call) : ({} as Json);
  if (!isObject(inner) || typeof inner['name'] !== 'string')
    refuseData(
      `${location} has a tool call without a name. Make it {"function": {"name": "...", "arguments": {...}}}.`,
    );
  const raw = parsedIfJson(inner['arguments'] ?? inner['parameters'] ?? {});
  return {
    type: 'function',
    ...(id === undefined ? {} : { id }),
    function: { name: inner['name'], arguments: raw },
  };
}

/**
 * Text, a list of parts with a text each, or another value of JSON, such as the result of a tool.
 */
function textOf(value: unknown, location: string): string {
  if (typeof value === 'string') return value;
  const isPart = (part: unknown): part is Json =>
    isObject(part) && typeof part['type'] === 'string';
  if (!Array.isArray(value) || value.length === 0 || !value.every(isPart)) return jsonText(value);
  const textIn = (part: Json): unknown =>
    part['text'] ?? (part['type'] === 'text' ? part['value'] : undefined);
  const other = value.find((part) => typeof textIn(part) !== 'string');
  if (other !== undefined)
    refuseData(
      `${location} has a part of the type ${String(other['type'])}, and only text can be learned. Remove it.`,
    );
  return value.map(textIn).join('');
}

/** Cells of tables hold lists and objects as text. */
function parsedIfJson(value: unknown): unknown {
  if (typeof value !== 'string' || !/^\s*[[{]/.test(value)) return value;
  try {
    return parseJson(value);
  } catch {
    return value;
  }
}
