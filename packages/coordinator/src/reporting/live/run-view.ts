/**
 * A run as the live page shows it, from its files. The coordinator that trains the run adds what no
 * file holds.
 */
import type { CurveStore } from '../../storage/run/curve-store.ts';
import type { Head, RunParts } from './messages.ts';
import { openRunFiles } from './run-files.ts';

export type RunView = ReturnType<typeof createRunView>;

/**
 * A coordinator's knowledge of its run beyond the files: its state and workers now, and the speed
 * of each step.
 */
export interface LiveRunSource {
  readonly head: () => Partial<Head>;
  readonly speed: CurveStore;
}

/**
 * What the coordinator says comes before the files, until the run has ended. The files then have
 * its workers, and of a finished run the speed that the log reports.
 */
function joinHeads(stored: Head, live?: Partial<Head>, end?: Pick<Head, 'state' | 'reason'>): Head {
  if (end === undefined) return { ...stored, ...live };
  const { workers, rate, imagesPerSecond } = stored;
  const speed = end.state === 'finished' && rate !== undefined && { rate, imagesPerSecond };
  return { ...stored, ...live, ...end, ...speed, workers };
}

/** Opens a run for the live page. Leave `coordinated` out for a run of another process. */
export function createRunView(path: string, coordinated?: LiveRunSource) {
  let files: Awaited<ReturnType<typeof openRunFiles>> | undefined;
  let shown: Omit<RunParts, 'curves' | 'evaluations' | 'speed'> | undefined;
  let speed: CurveStore | undefined;
  const sent = new Map<string, string>();
  const curves = () =>
    Object.entries({ curves: files!.curves, evaluations: files!.evaluations, speed: speed! });
  /** Reads what is new in the run's files. Call it before `all` and `news`. */
  async function refresh(): Promise<void> {
    files ??= await openRunFiles(path);
    const found = await files.refresh();
    if (found === undefined) {
      files = await openRunFiles(path);
      return refresh();
    }
    speed = coordinated?.speed ?? (await files.savedSpeed());
    const { head, end, ...others } = found;
    shown = { ...others, head: joinHeads(head, coordinated?.head(), end) };
  }
  return {
    path,
    refresh,
    all: (): RunParts =>
      ({
        ...shown,
        ...Object.fromEntries(curves().map(([name, store]) => [name, store.all()])),
      }) as RunParts,
    /** Returns the parts of the run that have changed since the last call. */
    news(): Partial<RunParts> {
      const changed = Object.entries(shown!).filter(([name, part]) => {
        const before = sent.get(name);
        const now = JSON.stringify(part);
        sent.set(name, now);
        return now !== before;
      });
      const grown = curves().map(([name, store]) => [name, store.news()] as const);
      return Object.fromEntries([
        ...changed,
        ...grown.filter(([, news]) => news !== undefined),
      ]) as Partial<RunParts>;
    },
  };
}
