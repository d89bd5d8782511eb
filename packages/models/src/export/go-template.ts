/**
 * A model's chat template in the language of Ollama, which is Go's: for each part of a message, the
 * text that stands before it. Pure.
 */
import type { Logger } from '@lockstep/shared';
import {
  type Fact,
  type Gap,
  type Gaps,
  gapsOf,
  type JsonStyle,
  marker,
  type RenderPrompt,
  shapes,
  type Slot,
} from './template-gaps.ts';

export interface ChatTemplate {
  readonly render: RenderPrompt;
  readonly callsTools: boolean;
  /**
   * The tags of the thought with which answers may begin. Undefined for a model that does not
   * think.
   */
  readonly thoughtTags: Tags | undefined;
}

type Tags = readonly [start: string, end: string];

/**
 * Translates a chat template into Ollama's Go template, and logs what Ollama will not do. Returns
 * undefined if the template writes turns in ways that Ollama cannot tell apart.
 */
export function goTemplate(
  { render, callsTools, thoughtTags }: ChatTemplate,
  log: Logger,
): string | undefined {
  const thinks = thoughtTags !== undefined;
  const probed = (withSystem: boolean, withTools: boolean): Gaps | undefined => {
    const calls = withTools ? [...shapes.calls, ...(thinks ? shapes.callsWithThoughts : [])] : [];
    const probes = [...shapes.plain, ...(thinks ? shapes.thoughts : []), ...calls].flatMap(
      (shape) =>
        [...new Set([false, withSystem])].flatMap((hasSystem) =>
          [...new Set([false, withTools])].map((hasTools) => ({ shape, hasSystem, hasTools })),
        ),
    );
    const found = gapsOf(render, probes);
    const hasSystem = found.gaps.some(({ text }) => text.includes(marker('SYSTEM')));
    const hasCalls = found.gaps.some(({ slot, facts }) => slot === 'name' && facts.has('tools'));
    return found.gaps.length > 0 &&
      hasSystem === withSystem &&
      hasCalls === withTools &&
      isDecided(found.gaps)
      ? found
      : undefined;
  };
  const plain = probed(false, false);
  if (plain === undefined) return undefined;
  const withSystem = probed(true, false);
  if (withSystem === undefined)
    log.warn(
      "The model's template has no fixed place for a system prompt, so Ollama will leave it out.",
    );
  const withTools = callsTools ? probed(withSystem !== undefined, true) : undefined;
  if (callsTools && withTools === undefined)
    log.warn(
      "The model's template does not write tools and their calls as JSON, so Ollama will refuse tools. Use llama-server for them.",
    );
  return written(withTools ?? withSystem ?? plain, thoughtTags);
}

/** Whether equal facts always gave equal texts. */
function isDecided(gaps: readonly Gap[]): boolean {
  const keyOf = ({ slot, facts }: Gap): string => [slot, ...facts].join();
  const texts = new Map(gaps.map((gap) => [keyOf(gap), gap.text]));
  return gaps.every((gap) => texts.get(keyOf(gap)) === gap.text);
}

function conditionOf(fact: Fact): string {
  if (fact.startsWith('after ')) return `eq $before "${fact.slice('after '.length)}"`;
  return {
    system: '$.System',
    tools: '$.Tools',
    last: '$isLast',
    current: 'ge $index $question',
    thought: '$message.Thinking',
    results: '$hasResults',
  }[fact as 'last'];
}

/**
 * A decision tree that gives the text of each of these gaps. It asks first for the fact that leaves
 * the fewest texts on both sides.
 */
function decided(gaps: readonly Gap[], leaf: (text: string) => string): string {
  const count = (some: readonly Gap[]): number => new Set(some.map(({ text }) => text)).size;
  if (count(gaps) <= 1) return leaf(gaps[0]?.text ?? '');
  const splits = [...new Set(gaps.flatMap(({ facts }) => [...facts]))]
    .map((fact) => ({
      fact,
      yes: gaps.filter(({ facts }) => facts.has(fact)),
      no: gaps.filter(({ facts }) => !facts.has(fact)),
    }))
    .filter(({ no }) => no.length > 0);
  const { fact, yes, no } = splits.toSorted(
    (one, other) => count(one.yes) + count(one.no) - count(other.yes) - count(other.no),
  )[0]!;
  return `{{ if ${conditionOf(fact)} }}${decided(yes, leaf)}{{ else }}${decided(no, leaf)}{{ end }}`;
}

/** A text as a part of a Go template in a Modelfile. */
function literal(text: string): string {
  return /\{\{|\{$|"""|\r/.test(text)
    ? `{{ ${JSON.stringify(text).replaceAll('\\"', '\\x22')} }}`
    : text;
}

/**
 * Ollama writes JSON without spaces, and a small model fails on a prompt that differs so from all
 * that it has seen.
 */
const jsonAction = (style: JsonStyle | undefined, json: string): string =>
  style === undefined || style === 'compact'
    ? `{{ ${json} }}`
    : `{{ template "json ${style}" (${json}) }}`;

/**
 * A template that copies JSON byte by byte, and adds the spaces and line breaks of a style outside
 * of strings.
 */
function jsonTemplate(style: 'spaced' | 2 | 4): string {
  const indented =
    `{{ if eq $c "}" "]" }}{{ $pad = slice $pad ${style} }}{{ if not (eq $last "{" "[") }}\n{{ $pad }}{{ end }}` +
    `{{ else if eq $last "{" "[" "," }}\n{{ $pad }}{{ else if eq $last ":" }} {{ end }}` +
    `{{ if eq $c "{" "[" }}{{ $pad = print $pad "${' '.repeat(Number(style) || 0)}" }}{{ end }}`;
  return (
    `{{ define "json ${style}" }}{{ $inString := false }}{{ $last := "" }}{{ $pad := "" }}{{ range $i := len $ }}{{ $c := slice (slice $ $i) 0 1 }}` +
    `{{ if not $inString }}${style === 'spaced' ? '{{ if eq $last "," ":" }} {{ end }}' : indented}{{ end }}{{ $c }}` +
    '{{ if eq $last `\\` }}{{ $c = "" }}{{ else if eq $c `"` }}{{ $inString = not $inString }}{{ end }}{{ $last = $c }}{{ end }}{{ end }}'
  );
}

/**
 * The list of tools, with the fields of each in their usual order: Ollama would put `required`
 * before `properties`.
 */
function toolsAction({ styles }: Gaps, separator: string): string {
  const described = '{"name":%s,"description":%s,"parameters":{"type":"object","properties":%s%s}}';
  const required =
    '(or (and .Parameters.Required (print `,"required":` (json .Parameters.Required))) "")';
  const format =
    styles.tool === undefined ? described : `{"type":"function","function":${described}}`;
  const json = `printf \`${format}\` (json .Name) (json .Description) .Parameters.Properties ${required}`;
  const tool = jsonAction(styles.tool ?? styles.function, json);
  return `{{ range $number, $tool := $.Tools }}{{ if $number }}${literal(separator)}{{ end }}{{ with .Function }}${tool}{{ end }}{{ end }}`;
}

/** The text of a gap, with actions in place of its markers. */
function filled(found: Gaps, text: string): string {
  const actions = {
    SYSTEM: '{{ $.System }}',
    THOUGHT: '{{ $message.Thinking }}',
    ID: '{{ $id }}',
    LASTID: '{{ $lastId }}',
  };
  const [before = '', separator, after = ''] = text.split(marker('TOOL'));
  if (separator !== undefined)
    return filled(found, before) + toolsAction(found, separator) + filled(found, after);
  const parts = text.split(new RegExp(marker('(SYSTEM|THOUGHT|ID|LASTID)')));
  return parts
    .map((part, index) => (index % 2 === 0 ? literal(part) : actions[part as 'ID']))
    .join('');
}

/**
 * The end of a prompt. With `think: false`, Ollama does not take a thought off the answer, so the
 * prompt ends with an empty one.
 */
function ending(found: Gaps, text: string, tags: Tags): string {
  const empty = tags[0] === '<think>' ? '<think>\n\n</think>\n\n' : tags.join('');
  const [thought = ''] = /<think>\s*(<\/think>\s*)?$/.exec(text) ?? [];
  const start = filled(found, text.slice(0, text.length - thought.length));
  return `${start}{{ if and $.IsThinkSet (not $.Think) }}${empty}{{ else }}${thought}{{ end }}`;
}

/**
 * Ollama finds the tags of thoughts and calls by reading the template: they are the texts around
 * `.Thinking`, and after `if .ToolCalls`.
 */
function declarations({ gaps }: Gaps, tags: Tags | undefined): string {
  const textBefore = (slot: Slot): string | undefined =>
    gaps.find(
      (gap) =>
        gap.slot === slot &&
        gap.facts.has('after question') &&
        !gap.facts.has('current') &&
        !gap.facts.has('thought'),
    )?.text;
  const [call, answer = ''] = [textBefore('name'), textBefore('answer')?.trimEnd()];
  const tag = call?.slice(call.startsWith(answer) ? answer.length : 0).split('{')[0];
  const calls = tag === undefined ? '' : `{{ if and $.Tools .ToolCalls }}${tag}{{ end }}`;
  const thoughts =
    tags === undefined ? '' : `{{ if .Thinking }}${tags[0]}{{ .Thinking }}${tags[1]}{{ end }}`;
  return calls + thoughts === ''
    ? ''
    : `{{ if false }}{{ range .Messages }}${calls}${thoughts}{{ end }}{{ end }}`;
}

function written(found: Gaps, tags: Tags | undefined): string {
  const { gaps, styles } = found;
  const before = (slot: Slot, leaf = (text: string): string => filled(found, text)): string =>
    decided(
      gaps.filter((gap) => gap.slot === slot),
      leaf,
    );
  const part = (slot: Slot, content: string): string =>
    `${before(slot)}${content}{{ $before = "${slot}" }}`;
  const hasIds = gaps.some(({ text }) => text.includes('IDMARKER'));
  const withId = (id: string, parts: string): string =>
    hasIds ? `{{ $id := ${id} }}${parts}{{ $lastId = $id }}` : parts;
  const hasCalls = gaps.some(({ slot }) => slot === 'name');
  const keepsText = gaps.some(({ slot, facts }) => slot === 'name' && facts.has('after answer'));
  const answer = part('answer', '{{ .Content }}');
  const call =
    part('name', '{{ .Function.Name }}') +
    part('arguments', jsonAction(styles.arguments, 'print .Function.Arguments'));
  const result = part(
    'result',
    styles.result === undefined ? '{{ .Content }}' : '{{ json .Content }}',
  );
  const spaced = [...new Set([styles.tool, styles.function, styles.arguments])].filter(
    (style) => style !== undefined && style !== 'compact',
  );
  return [
    ...spaced.map(jsonTemplate),
    declarations(found, tags),
    `{{ $before := "start" }}${hasCalls ? '{{ $hasResults := false }}' : ''}${hasIds ? '{{ $lastId := "" }}' : ''}`,
    '{{ $question := 0 }}{{ range $index, $message := .Messages }}{{ if eq .Role "user" }}{{ $question = $index }}{{ end }}{{ end }}',
    '{{ range $index, $message := .Messages }}{{ $isLast := eq (len (slice $.Messages $index)) 1 }}',
    `{{ if eq .Role "user" }}${part('question', '{{ .Content }}')}{{ else if eq .Role "assistant" }}`,
    hasCalls
      ? `{{ if ${keepsText ? 'or .Content (not $message.ToolCalls)' : 'not $message.ToolCalls'} }}${answer}{{ end }}`
      : answer,
    hasCalls
      ? `{{ range $message.ToolCalls }}${withId('.ID', call)}{{ end }}{{ else if eq .Role "tool" }}${withId('.ToolCallID', result)}{{ $hasResults = true }}`
      : '',
    // An answer at the end is continued.
    `{{ end }}{{ end }}{{ if eq $before "question" "result" }}${before('end', tags && ((text) => ending(found, text, tags)))}{{ end }}`,
  ].join('');
}
