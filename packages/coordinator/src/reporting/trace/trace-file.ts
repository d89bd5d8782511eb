/**
 * A file of spans on lanes, in the JSON array format of Chrome's trace viewer and Perfetto. They
 * also read one without an end.
 */
import type { Clock, Logger, Timer } from '@lockstep/shared';
import { createExpendableFile } from '../../storage/disk/expendable-file.ts';

/** A row of the timeline. Viewers show a process as a group of lanes, and a thread as a lane. */
export interface Lane {
  readonly process: number;
  readonly thread: number;
}

export type Arguments = Readonly<Record<string, unknown>>;
export type TraceFile = ReturnType<typeof createTraceFile>;

export interface TraceFileOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly maximumEvents?: number;
}

/**
 * Most events in a file: 100 MB, which viewers still open with ease, or a million steps with four
 * workers.
 */
const defaultMaxEvents = 1_000_000;

/**
 * Longest time that events wait to be written. To serialise them together takes a third of the
 * time.
 */
const batchMs = 1000;
/**
 * Most events that wait to be written. With more, the garbage collector would move them to memory
 * that it collects rarely.
 */
const batchEvents = 256;

/** Creates a trace file. All times in calls are the coordinator's, in milliseconds. */
export function createTraceFile(path: string, options: TraceFileOptions) {
  const { write, microseconds, close } = createEventWriter(path, options);
  return {
    span(
      { process, thread }: Lane,
      name: string,
      startMs: number,
      endMs: number,
      args?: Arguments,
    ): void {
      // The end is rounded, not the duration: spans then nest as the times do.
      const ts = microseconds(startMs);
      write({
        name,
        ph: 'X',
        ts,
        dur: Math.max(0, microseconds(endMs) - ts),
        pid: process,
        tid: thread,
        args,
      });
    },
    instant({ process, thread }: Lane, name: string, atMs: number, args?: Arguments): void {
      write({ name, ph: 'i', s: 'p', ts: microseconds(atMs), pid: process, tid: thread, args });
    },
    /** Names a group of lanes on the timeline, and each lane. */
    group(process: number, name: string, threads: readonly string[]): void {
      write({ name: 'process_name', ph: 'M', pid: process, args: { name } });
      write({ name: 'process_sort_index', ph: 'M', pid: process, args: { sort_index: process } });
      for (const [index, thread] of threads.entries())
        write({
          name: 'thread_name',
          ph: 'M',
          pid: process,
          tid: index + 1,
          args: { name: thread },
        });
    },
    close,
  };
}

/** Begins the file, and appends events to it in batches, up to `maximumEvents`. */
function createEventWriter(
  path: string,
  { clock, log, maximumEvents = defaultMaxEvents }: TraceFileOptions,
) {
  const originMs = clock.nowMs();
  const startedAt = new Date().toISOString();
  const lost = (reason: string): void =>
    log.warn(
      `Some of the trace is lost, and training goes on: ${path} cannot be written (${reason}).`,
    );
  const first = {
    name: 'trace-started',
    ph: 'i',
    s: 'g',
    ts: 0,
    pid: 1,
    tid: 1,
    args: { startedAt },
  };
  const file = createExpendableFile(path, {
    beginning: () => Buffer.from(`[\n${JSON.stringify(first)}`),
    lost,
  });
  let batch: object[] = [];
  let timer: Timer | undefined;
  let events = 0;

  const microseconds = (ms: number): number => Math.round((ms - originMs) * 1000);
  function flush(): void {
    timer?.cancel();
    timer = undefined;
    if (batch.length > 0) file.append(Buffer.from(`,\n${JSON.stringify(batch).slice(1, -1)}`));
    batch = [];
  }
  function write(event: object): void {
    if (events > maximumEvents) return;
    events += 1;
    const isFull = events > maximumEvents;
    batch.push(
      isFull
        ? { name: 'trace-full', ph: 'i', s: 'g', ts: microseconds(clock.nowMs()), pid: 1, tid: 1 }
        : event,
    );
    if (isFull)
      log.warn(
        `The trace is full (${maximumEvents} events) and ends here; training goes on: ${path}`,
      );
    if (batch.length >= batchEvents) flush();
    else timer ??= clock.after(batchMs, flush);
  }
  return {
    write,
    microseconds,
    async close(): Promise<void> {
      flush();
      file.append(Buffer.from('\n]\n'));
      await file.close();
    },
  };
}
