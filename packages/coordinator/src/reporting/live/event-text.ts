/** Entries of events.jsonl as sentences, for the log and the live page. */
import { basename } from 'node:path';
import type { EventRow } from './messages.ts';

type Entry = Readonly<Record<string, unknown>>;

const maximumLength = 400;

const sentences: Readonly<Record<string, string>> = {
  'coordinator-started': 'Coordinator started at step {step}.',
  'coordinator-ended': 'Coordinator ended: {reason}',
  'worker-joined': 'Worker {worker} joined: {card}, host {host}.',
  'worker-left': 'Worker {worker} is gone: {reason}',
  'worker-failed': 'Worker {worker} failed: {reason}',
  'worker-refused': 'Worker {worker} was refused: {reason}',
  'worker-quarantined': 'Worker {worker} is in quarantine: {reason}',
  'worker-wrong': 'Worker {worker} was wrong: {reason}',
  'shards-reassigned': 'The unfinished work of worker {worker} is reassigned, and not lost.',
  'best-evaluation': 'Best {metric} so far: {value}, after step {step} (evaluation {evaluation}).',
  checkpoint: 'Saved checkpoint {path}.',
  'lines-lost': '{lines} lines of {file} are lost.',
};

/** The entry's `reason` has the details, for the debug level. */
const topologies: Readonly<Record<string, string>> = {
  star: 'The coordinator averages the gradients and updates the model, as a parameter server (topology star).',
  replicas: 'Each worker updates its own replica of the model, as in DDP (topology mesh).',
};

/**
 * Writes an entry of events.jsonl as a sentence for people. For a kind of event without one, this
 * is the reason in the entry.
 */
export function sentenceOf(entry: Entry): string {
  const event = String(entry['event']);
  const way = String(entry['way']);
  if (event === 'topology' && Object.hasOwn(topologies, way)) return topologies[way]!;
  const other = entry['reason'] === undefined ? '{event}' : '{reason}';
  const sentence = Object.hasOwn(sentences, event) ? sentences[event]! : other;
  const fields: Entry = { card: entry['device'], ...entry };
  const text = sentence.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    word(name === 'path' ? basename(String(fields[name])) : fields[name]),
  );
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

/** Turns an entry of events.jsonl into a row for the live page; undefined for a damaged entry. */
export function eventRow(entry: Entry): EventRow | undefined {
  const { time, event } = entry;
  if (typeof time !== 'string' || typeof event !== 'string') return undefined;
  const worker = typeof entry['worker'] === 'string' ? entry['worker'] : undefined;
  return { time, event, worker, text: sentenceOf(entry).slice(0, maximumLength) };
}

function word(value: unknown): string {
  if (Array.isArray(value)) return value.map(word).join(', ');
  if (typeof value === 'number') return formatNumber(value);
  return typeof value === 'string' ? value : '?';
}

/** Rounds a measured value to five significant digits. Whole numbers, such as steps, stay exact. */
export function formatNumber(value: number): string {
  return String(Number.isInteger(value) ? value : Number(value.toPrecision(5)));
}
