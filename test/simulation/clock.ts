/**
 * Time that moves from one timer to the next, and processes whose share of it can be frozen or
 * ended.
 */
import type { Clock } from '@lockstep/shared';
import type { Random } from './random.ts';

export interface WorldClock extends Clock {
  /**
   * Moves time to the earliest timer and runs it; timers of one moment run in seeded order. False:
   * no timer is set.
   */
  runNext(): boolean;
  /** Number of timers that are set. */
  pending(): number;
}

interface Entry {
  readonly atMs: number;
  readonly tie: number;
  callback: (() => void) | undefined;
}

export function createWorldClock(random: Random): WorldClock {
  const heap: Entry[] = [];
  let nowMs = 0;
  let pending = 0;
  return {
    nowMs: () => nowMs,
    pending: () => pending,
    after(delayMs, callback) {
      // Whole milliseconds, so that much happens at one moment.
      const entry: Entry = {
        atMs: nowMs + Math.ceil(Math.max(0, delayMs)),
        tie: random.below(2 ** 30),
        callback,
      };
      push(heap, entry);
      pending += 1;
      return {
        cancel() {
          if (entry.callback === undefined) return;
          entry.callback = undefined;
          pending -= 1;
        },
      };
    },
    runNext() {
      for (let entry = pop(heap); entry !== undefined; entry = pop(heap)) {
        const { callback } = entry;
        if (callback === undefined) continue;
        entry.callback = undefined;
        pending -= 1;
        nowMs = entry.atMs;
        callback();
        return true;
      }
      return false;
    },
  };
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.tie < b.tie);
}

/** Adds a timer to a binary heap: children of `i` at 2i + 1 and 2i + 2. */
function push(heap: Entry[], entry: Entry): void {
  let at = heap.length;
  heap.push(entry);
  while (at > 0) {
    const parent = (at - 1) >> 1;
    if (!isBefore(entry, heap[parent]!)) break;
    heap[at] = heap[parent]!;
    at = parent;
  }
  heap[at] = entry;
}

function pop(heap: Entry[]): Entry | undefined {
  const first = heap[0];
  const last = heap.pop();
  if (first === undefined || last === undefined || heap.length === 0) return first;
  let at = 0;
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
    if (!isBefore(heap[child]!, last)) break;
    heap[at] = heap[child]!;
    at = child;
  }
  heap[at] = last;
  return first;
}

/**
 * A simulated process, as far as time is concerned. Whatever reaches it, messages and disks
 * included, comes through its clock.
 */
export interface Process {
  readonly name: string;
  readonly pid: number;
  /** Processes of one host can share memory. */
  readonly host: string;
  readonly clock: Clock;
  /** The time that its own code has taken so far. */
  busyMs(): number;
  isAlive(): boolean;
  isFrozen(): boolean;
  freeze(): void;
  /**
   * Lets a frozen process go on. What was due meanwhile runs at once, each in a turn of its own.
   */
  thaw(): void;
  /** Ends the process as `kill -9` does: nothing of it runs any more. */
  kill(): void;
}

interface OwnTime {
  /** What its clock shows at the world's zero: monotonic clocks of two processes are unrelated. */
  readonly startMs: number;
  /** By how much its clock advances with each reading, so that its own work takes some time. */
  readonly tickMs: number;
}

/**
 * How many times later a timer runs that does not keep its process alive. Such timers poll files,
 * and would be most of a world's events.
 */
const backgroundFactor = 20;

/** Creates a simulated process. `enter` is called before any of its code runs. */
export function createProcess(
  identity: Pick<Process, 'name' | 'pid' | 'host'>,
  world: Clock,
  { startMs, tickMs }: OwnTime,
  enter: (process: Process) => void,
): Process {
  let alive = true;
  let frozen = false;
  let held: (() => void)[] = [];
  let busyMs = 0;
  const run = (callback: () => void): void => {
    if (!alive) return;
    if (frozen) return void held.push(callback);
    enter(process);
    callback();
  };
  const process: Process = {
    ...identity,
    clock: {
      nowMs: () => world.nowMs() + startMs + (busyMs += tickMs),
      after(delayMs, callback) {
        let cancelled = false;
        const fire = (): void => run(() => void (cancelled || callback()));
        let timer = world.after(delayMs, fire);
        return {
          cancel() {
            cancelled = true;
            timer.cancel();
          },
          unref() {
            timer.cancel();
            timer = world.after(backgroundFactor * delayMs, fire);
          },
        };
      },
    },
    busyMs: () => busyMs,
    isAlive: () => alive,
    isFrozen: () => frozen,
    freeze: () => void (frozen = true),
    thaw() {
      frozen = false;
      const due = held;
      held = [];
      for (const callback of due) world.after(0, () => run(callback));
    },
    kill() {
      alive = false;
      held = [];
    },
  };
  return process;
}

export function sleep(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}
