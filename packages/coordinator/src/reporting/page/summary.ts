/** The words and tables of the page. */
import type {
  EventRow,
  Head,
  PhaseTimes,
  RunState,
  ShownPart,
  WorkerRow,
} from '../live/messages.ts';
import {
  byId,
  type Column,
  copyOf,
  createTable,
  element,
  keepChildren,
  setText,
} from './elements.ts';
import { formatCount, formatFigure, formatMilliseconds, formatTime, perSecond } from './format.ts';
import { labelOf, type Run } from './runs.ts';
import type { Outage } from './stream.ts';
import { formatDuration } from '../format-duration.ts';

const states: Readonly<
  Record<
    RunState,
    { readonly word: string; readonly look?: 'good' | 'bad'; readonly isOver?: true }
  >
> = {
  starting: { word: 'Starting' },
  waiting: { word: 'Waiting' },
  training: { word: 'Training', look: 'good' },
  finishing: { word: 'Finishing' },
  finished: { word: 'Finished', look: 'good', isOver: true },
  stopped: { word: 'Stopped', isOver: true },
  failed: { word: 'Failed', look: 'bad', isOver: true },
  quiet: { word: 'No sign of life', look: 'bad' },
};
const isOver = ({ state }: Head): boolean => states[state].isOver === true;
/** Time without a step after which the page names the workers that the run waits for. */
const stalledMs = 3_000;
/** Kinds of events that the page marks. */
const troubles = new Set([
  'worker-left',
  'worker-failed',
  'worker-refused',
  'worker-quarantined',
  'worker-wrong',
  'lines-lost',
]);

const partsOfRound: readonly (readonly [ShownPart, title: string, colour: number])[] = [
  ['compute', 'Compute', 0],
  ['wait', 'Wait', 1],
  ['send', 'Send', 5],
  ['reduce', 'Reduce', 2],
  ['apply', 'Apply', 3],
  ['between', 'Between', 4],
];
const secondsOf = ({ seconds }: PhaseTimes): number =>
  Object.values(seconds).reduce((sum, part) => sum + part, 0);
const stepOf = ({ step, steps }: Head): string =>
  steps === undefined ? formatCount(step) : `${formatCount(step)} of ${formatCount(steps)}`;

const drawRuns = createTable<Head>('runs', [
  { title: 'Run', cell: ({ name }) => name },
  { title: 'State', cell: ({ state }) => states[state].word },
  { title: 'Step', cell: stepOf, kind: 'number' },
  {
    title: 'Rate',
    cell: ({ rate }) => (rate === undefined ? '' : `${formatCount(rate.perSecond)} ${rate.unit}/s`),
    kind: 'number',
  },
  { title: 'Recipe', cell: ({ recipe }) => recipe },
  { title: 'Seed', cell: ({ seed }) => String(seed ?? ''), kind: 'number' },
  { title: 'Why', cell: ({ reason }) => reason, kind: 'prose' },
]);
const drawPhases = createTable<PhaseTimes & { readonly longestSeconds: number }>('phases', [
  { title: 'Phase', cell: ({ phase }) => phase },
  ...partsOfRound.map(([part, title, colour]): Column<PhaseTimes> => {
    return {
      title,
      colour,
      cell: ({ seconds }) => formatMilliseconds(seconds[part]),
      kind: 'number',
    };
  }),
  { title: 'Round', cell: (phase) => formatMilliseconds(secondsOf(phase)), kind: 'number' },
  { title: 'Parts', cell: barOf, kind: 'wide' },
]);
const drawWorkers = createTable<WorkerRow>('workers', [
  { title: 'Worker', cell: ({ name }) => name },
  { title: 'State', cell: ({ state }) => state },
  { title: 'Device', cell: ({ device }) => device },
  { title: 'Host', cell: ({ host }) => host },
  {
    title: 'Computes',
    cell: ({ computeSeconds }) => formatMilliseconds(computeSeconds),
    kind: 'number',
  },
  {
    title: 'Answers last',
    cell: ({ lastShare }) => (lastShare === undefined ? '' : `${Math.round(lastShare * 100)} %`),
    kind: 'number',
  },
  { title: 'Shards', cell: ({ shards }) => formatCount(shards), kind: 'number' },
  { title: 'Note', cell: ({ note = '' }) => note, kind: 'prose' },
]);
const drawEvents = createTable<EventRow>('events', [
  { title: 'Time', cell: ({ time }) => formatTime(time) },
  { title: 'What happened', cell: ({ text }) => text, kind: 'prose' },
]);

export function drawSummary(runs: readonly Run[], outage: Outage | undefined): void {
  const heads = runs.map(({ head }) => (outage === undefined ? head : withoutPresent(head)));
  drawState(heads, outage);
  if (heads.length === 0) return;
  document.querySelector('main')!.hidden = false;
  const isOne = heads.length === 1;
  const head = heads[0]!;
  const { events } = runs[0]!;
  const { phases, workers } = head;
  document.body.classList.toggle('several', !isOne);
  for (const id of ['progress', 'figures', 'workers-section', 'events-section'])
    byId(id).hidden = !isOne;
  byId('runs-section').hidden = isOne;
  byId('phases-section').hidden = !isOne || phases.length === 0;
  setText(byId('title'), isOne ? head.name : `${heads.length} runs`);
  byId('exited').hidden = !isOne || outage === undefined || head.state !== 'stopped';
  drawTrouble(isOne && !isOver(head) ? events : []);
  if (!isOne) return drawRuns(heads);
  drawFigures(head);
  const longestSeconds = Math.max(...phases.map(secondsOf));
  drawPhases(phases.map((each) => ({ ...each, phase: labelOf(each.phase, head), longestSeconds })));
  const isFromFiles = workers.every(({ computeSeconds }) => computeSeconds === undefined);
  byId('workers-section').classList.toggle('from-files', isFromFiles);
  drawWorkers(workers.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })));
  drawEvents(events);
  events.forEach(({ event }, index) =>
    byId('events').children[index]!.classList.toggle('bad', troubles.has(event)),
  );
}

/** Takes from a run what holds only while its coordinator answers. */
function withoutPresent(head: Head): Head {
  if (isOver(head)) return head;
  const workers = head.workers.map((worker) => ({ ...worker, state: 'unknown' }));
  return {
    ...head,
    state: 'quiet',
    reason: '',
    rate: undefined,
    remainingSeconds: undefined,
    workers,
  };
}

/** Shows at the top the last thing that went wrong since the coordinator started. */
function drawTrouble(events: readonly EventRow[]): void {
  const last = events.find(({ event }) => troubles.has(event) || event === 'coordinator-started');
  const line = byId('trouble');
  line.hidden = last === undefined || !troubles.has(last.event);
  if (last === undefined) return;
  const isBack = events
    .slice(0, events.indexOf(last))
    .some(({ event, worker }) => event === 'worker-joined' && worker === last.worker);
  setText(line, `${formatTime(last.time)} ${last.text}${isBack ? ' It has joined again.' : ''}`);
}

/** Shows the state of the runs in one line. Screen readers read it aloud when it changes. */
function drawState(heads: readonly Head[], outage: Outage | undefined): void {
  const { word, why, look = '' } = stateOf(heads, outage);
  const line = byId('state');
  if (line.textContent === `${word} ${why}` && line.dataset['look'] === look) return;
  line.dataset['look'] = look;
  line.replaceChildren(element('strong', { className: look, text: word }), ` ${why}`);
}

function stateOf(
  heads: readonly Head[],
  outage: Outage | undefined,
): { word: string; why: string; look?: string | undefined } {
  const ended = heads.filter(isOver).length;
  // The coordinator of a run that has ended is gone, as it should be.
  if (outage !== undefined && (ended === 0 || ended < heads.length))
    return { ...outage, look: 'bad' };
  if (heads.length === 0) return { word: 'Connecting', why: '' };
  if (heads.length > 1) return { word: `${ended} of ${heads.length} runs have ended.`, why: '' };
  const { state, reason } = heads[0]!;
  const { word, look } = states[state];
  if (state === 'training') return { word, why: '', look };
  // Such as 'stopped by SIGINT'.
  const repeatsWord = reason.toLowerCase().startsWith(`${word.toLowerCase()} `);
  return repeatsWord
    ? { word, why: reason.slice(word.length + 1), look }
    : { word: `${word}:`, why: reason, look };
}

function drawFigures(head: Head): void {
  const { step, steps, best, rate, workers, workersWanted } = head;
  const progress = byId('progress') as HTMLProgressElement;
  progress.hidden = steps === undefined;
  progress.max = steps ?? 1;
  progress.value = step;
  const share = steps === undefined ? '' : ` ${Math.floor((step / steps) * 100)} %`;
  document.title = `${states[head.state].word}${share} · ${head.name} · Lockstep`;
  const ready = workers.filter(({ state }) => state !== 'gone' && state !== 'joining').length;
  const wanted = workersWanted === undefined ? '' : ` of ${workersWanted}`;
  const figures = Object.entries({
    Step: stepOf(head),
    [perSecond(rate?.unit ?? '')]: formatCount(rate?.perSecond),
    Remaining:
      isOver(head) || head.remainingSeconds === undefined
        ? ''
        : formatDuration(head.remainingSeconds),
    Best:
      best === undefined
        ? ''
        : `${best.metric} ${formatFigure(best.value)}, step ${formatCount(best.step)}`,
    Workers: isOver(head) || head.state === 'quiet' ? '' : `${ready}${wanted}`,
    Recipe: head.recipe,
    Seed: String(head.seed ?? ''),
  }).filter(([, value]) => value !== '');
  const groups = keepChildren(byId('figures'), figures.length, () => copyOf('figure'));
  figures.forEach((texts, index) =>
    texts.forEach((text, child) => setText(groups[index]!.children[child]!, text)),
  );
}

function barOf(phase: PhaseTimes & { readonly longestSeconds: number }): HTMLElement {
  const whole = secondsOf(phase);
  const bar = element('div', { className: 'parts' });
  // The numbers beside it say the same.
  bar.setAttribute('aria-hidden', 'true');
  bar.style.width = `${(whole / phase.longestSeconds) * 100}%`;
  for (const [part, , colour] of partsOfRound) {
    const piece = element('span', { colour });
    piece.style.width = `${(phase.seconds[part] / whole) * 100}%`;
    bar.append(piece);
  }
  return bar;
}

/**
 * Watches for steps that take long. Returns a function that shows which workers the run waits for.
 * Call it whenever the coordinator is heard or lost: its own silence is not their fault.
 */
export function createStallWatch(): (runs: readonly Run[], isConnected: boolean) => void {
  let step = -1;
  let sinceMs = 0;
  return (runs, isConnected) => {
    const head = runs[0]?.head;
    if (head === undefined) return;
    if (head.step !== step) sinceMs = performance.now();
    step = isConnected ? head.step : -1;
    const waitedMs = performance.now() - sinceMs;
    const line = byId('stalled');
    line.hidden =
      !isConnected || runs.length > 1 || head.state !== 'training' || waitedMs < stalledMs;
    if (!line.hidden)
      setText(line, `No step for ${formatDuration(waitedMs / 1000)}. ${head.reason}`);
  };
}
