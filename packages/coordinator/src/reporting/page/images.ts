/**
 * The images or texts of each run, and the slider through their steps. It follows the newest
 * until somebody moves it, and again once the chosen step is discarded.
 */
import { byId, copyOf, element, keepChildren, setText } from './elements.ts';
import { formatCount } from './format.ts';
import type { Run } from './runs.ts';

const playEveryMs = 200;
/** Most images or texts that are fetched ahead for each run, since the coordinator may end. */
const maximumAhead = 300;

export function createImages() {
  const slider = byId('step') as HTMLInputElement;
  let runs: readonly Run[] = [];
  let figures: readonly HTMLElement[] = [];
  let steps: readonly number[] = [];
  /** The step on which the slider was left. Undefined while it follows the newest. */
  let chosen: number | undefined;

  function show(): void {
    const step = steps[slider.valueAsNumber];
    if (step === undefined) return;
    setText(byId('step-shown'), formatCount(step));
    slider.setAttribute('aria-valuetext', `step ${step}`);
    runs.forEach((run, index) => showRun(figures[index]!, run, index, step, runs.length === 1));
  }
  /** Moves the slider and shows the images of its step. Returns whether there are later steps. */
  function move(to: number): boolean {
    slider.valueAsNumber = to;
    chosen = slider.value === slider.max ? undefined : steps[slider.valueAsNumber];
    show();
    return chosen !== undefined;
  }
  const stop = createPlayer(
    () => chosen === undefined && move(0),
    () => move(slider.valueAsNumber + 1),
  );
  slider.addEventListener('input', () => {
    stop();
    move(slider.valueAsNumber);
  });

  return {
    fetch: createPreload(),
    draw(now: readonly Run[]): void {
      if (idsOf(now) !== idsOf(runs)) {
        // Other runs are served at this address now.
        stop();
        chosen = undefined;
        byId('images').replaceChildren();
      }
      const hasDiscarded = (
        { head: { startTime, startStep = Infinity } }: Run,
        index: number,
      ): boolean => startTime !== runs[index]?.head.startTime && startStep < (chosen ?? 0);
      if (now.every(hasDiscarded)) chosen = undefined;
      runs = now;
      figures = keepChildren(byId('images'), runs.length, () => copyOf('image'));
      setText(byId('images-title'), titleOf(runs));
      steps = [...new Set(runs.flatMap(stepsOf))].toSorted((a, b) => a - b);
      byId('scrubber').hidden = steps.length < 2;
      byId('images-section').hidden = steps.length === 0;
      const shown = steps.findLastIndex((step) => step <= (chosen ?? Infinity));
      slider.max = String(Math.max(0, steps.length - 1));
      slider.valueAsNumber = Math.max(0, shown);
      show();
    },
  };
}

const idsOf = (runs: readonly Run[]): string => runs.map(({ head }) => head.runId).join();

/** Whether the run's model writes texts instead of drawing images. */
const writes = ({ texts }: Run): boolean => texts.length > 0;
const stepsOf = (run: Run): readonly number[] => (writes(run) ? run.texts : run.grids);

function titleOf(runs: readonly Run[]): string {
  const shown = runs.filter((run) => stepsOf(run).length > 0);
  if (shown.every(writes)) return 'Texts';
  return shown.some((run) => writes(run) || run.head.preview !== undefined) ? 'Samples' : 'Images';
}

/** Returns the ending of the file beside each grid, if its MIME type is of this class. */
function playableEnding({ head }: Run, type: 'image' | 'audio'): string | undefined {
  return head.previewType?.startsWith(`${type}/`) === true ? head.preview : undefined;
}

function addressOf(
  index: number,
  run: Run,
  step: number,
  ending = playableEnding(run, 'image') ?? 'png',
): string {
  const [folder, type] = writes(run) ? ['texts', 'txt'] : ['grids', ending];
  // Browsers keep the file, and a run that has gone back writes another one for the same step.
  const attempt = encodeURIComponent(`${run.head.runId}-${run.head.startTime}`);
  return `${folder}/${index}/step-${String(step).padStart(6, '0')}.${type}?${attempt}`;
}

/** Shows the run's newest image or text up to `step`. */
function showRun(
  figure: HTMLElement,
  run: Run,
  index: number,
  step: number,
  isAlone: boolean,
): void {
  const newest = stepsOf(run).findLast((each) => each <= step);
  figure.hidden = newest === undefined;
  if (newest === undefined) return;
  const image = figure.querySelector('img')!;
  const text = figure.querySelector('pre')!;
  const isText = writes(run);
  image.hidden = isText;
  text.hidden = !isText;
  const address = addressOf(index, run, newest);
  const rows = isText ? [] : (run.head.rows ?? []);
  keepChildren(figure.querySelector('ol')!, rows.length, () => element('li')).forEach(
    (item, row) => {
      setText(item, rows[row]!);
      // Long captions are cut off.
      item.title = rows[row]!;
    },
  );
  if (isText) void showText(text, address);
  else if (image.getAttribute('src') !== address) image.src = address;
  const sound = playableEnding(run, 'audio');
  showSound(figure.querySelector('audio')!, sound && addressOf(index, run, newest, sound));
  image.alt = `${run.head.preview === undefined ? 'Images' : 'Samples'} that ${run.head.name} generates after step ${newest}`;
  setText(
    figure.querySelector('figcaption')!,
    isAlone ? '' : `${run.head.name}, step ${formatCount(newest)}`,
  );
}

/**
 * A sound that is playing is not cut off by that of a newer step: that follows when it has ended.
 */
function showSound(audio: HTMLAudioElement, address: string | undefined): void {
  audio.hidden = address === undefined;
  const load = (): void => {
    if (address !== undefined && audio.paused && audio.getAttribute('src') !== address)
      audio.src = address;
  };
  // oxlint-disable-next-line unicorn/prefer-add-event-listener -- It replaces the listener of the step before.
  audio.onpause = load;
  load();
}

/**
 * Fetches a text and shows it. Keeps the old text until the new one has arrived, and ignores it if
 * another was chosen meanwhile.
 */
async function showText(shown: HTMLElement, address: string): Promise<void> {
  if (shown.dataset['address'] === address) return;
  shown.dataset['address'] = address;
  const text = await textAt(address);
  if (shown.dataset['address'] !== address) return;
  if (text === undefined) delete shown.dataset['address'];
  else setText(shown, text);
}

async function textAt(address: string): Promise<string | undefined> {
  try {
    const answer = await fetch(address);
    return answer.ok ? await answer.text() : undefined;
  } catch {
    // The coordinator is gone.
    return undefined;
  }
}

/**
 * The Play button: calls `begin`, then `advance` until that returns false. Returns a function that
 * stops it.
 */
function createPlayer(begin: () => void, advance: () => boolean): () => void {
  const button = byId('play');
  let timer: ReturnType<typeof setInterval> | undefined;
  const stop = (): void => {
    clearInterval(timer);
    timer = undefined;
    button.setAttribute('aria-pressed', 'false');
  };
  button.addEventListener('click', () => {
    if (timer !== undefined) return stop();
    button.setAttribute('aria-pressed', 'true');
    begin();
    timer = setInterval(() => advance() || stop(), playEveryMs);
  });
  return stop;
}

/**
 * Fetches images and texts ahead for the browser's cache, the newest first. Resolves when all are
 * there, or have failed.
 */
function createPreload(): (runs: readonly Run[]) => Promise<void> {
  const known = new Set<string>();
  let waiting: string[] = [];
  let fetched = Promise.resolve();
  const fetchAll = async (): Promise<void> => {
    for (let address = waiting.pop(); address !== undefined; address = waiting.pop())
      await textAt(address);
  };
  return (runs) => {
    const addresses = runs.flatMap((run, index) =>
      stepsOf(run)
        .slice(-maximumAhead)
        .map((step) => addressOf(index, run, step)),
    );
    const fresh = addresses.filter((address) => !known.has(address));
    for (const address of fresh) known.add(address);
    waiting = [...waiting, ...fresh].slice(-maximumAhead);
    fetched = fetched.then(fetchAll);
    return fetched;
  };
}
