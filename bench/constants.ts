/**
 * What the arithmetic of a long flat costs on this machine, by the number of the coordinator's
 * threads: the constants of `coordinator plan`.
 *
 * Method: one process, a network of 100 MB, burn-in until all threads take part, medians. Adding
 * and updating are wall time, since threads are what shortens it. A message is processor time, with
 * ZeroMQ's own threads: it travels to this process itself, so both of its ends are counted, and
 * half of that is one end.
 */
import { writeFile } from 'node:fs/promises';
import {
  atOnce,
  type Chunked,
  connect,
  createArena,
  createFlatPool,
  createOptimizer,
  createThreads,
  framesOf,
  inlineCarrier,
  inTurns,
  listen,
  notRounded,
  type OwnThreads,
  ready,
  squaredNormInParts,
  sumInParts,
  type UserMessage,
} from '@lockstep/shared';
import type { Table } from './report.ts';

/**
 * Measured costs of the coordinator's arithmetic, from which `coordinator plan` estimates steps.
 * packages/coordinator/src/commands/planning/costs.ts says what each means.
 */
export interface Constants {
  readonly machine: string;
  readonly date: string;
  /**
   * Seconds that the coordinator takes for a byte of gradients or weights, for each number of
   * threads, ascending.
   */
  readonly secondsPerByte: readonly {
    readonly threads: number;
    readonly added: number;
    readonly updated: number;
    readonly message: number;
  }[];
}

const length = 25_000_000;
const quickLength = 2 ** 22;
const repeats = 9;

export async function measureConstants(
  counts: readonly number[],
  { quick }: { readonly quick: boolean },
  logLine: (line: string) => void,
): Promise<Constants['secondsPerByte']> {
  const elements = quick ? quickLength : length;
  const [weights, gradient, other] = [0.1, 1e-3, 1e-6].map((value) =>
    new Float32Array(elements).fill(value),
  ) as [Float32Array, Float32Array, Float32Array];
  const optimizer = atOnce(createOptimizer({ kind: 'adam', learningRate: 1e-4 }, weights));
  logLine('messages');
  const message = await secondsOfMessages(gradient);
  const constants: Constants['secondsPerByte'][number][] = [];
  for (const count of counts.toSorted((a, b) => a - b)) {
    logLine(`${count} threads`);
    const threads = createThreads({ count: () => count, warn: fail });
    if (count > 1) await untilShared(threads, gradient);
    function* update(): Chunked<void> {
      yield* squaredNormInParts(gradient);
      const { part, task, complete } = optimizer.begin(weights, gradient);
      yield* threads.share(elements, part, task);
      complete();
    }
    const added = await secondsOf(() =>
      sumInParts(gradient, [gradient, other], notRounded, threads),
    );
    const updated = await secondsOf(update);
    await threads.close();
    constants.push({
      threads: count,
      added: added / (4 * elements),
      updated: updated / (4 * elements),
      message,
    });
  }
  return constants;
}

export function constantsTable(constants: Constants['secondsPerByte']): Table {
  const nanoseconds = (seconds: number): string => (seconds * 1e9).toFixed(3);
  return {
    caption: 'Nanoseconds for a byte of a network of 100 MB, by threads of the coordinator',
    columns: [
      'threads',
      'gradient added',
      'weights updated (norm and Adam)',
      'in a message (processor time)',
    ],
    rows: constants.map(({ threads, added, updated, message }) => [
      String(threads),
      ...[added, updated, message].map(nanoseconds),
    ]),
  };
}

/** Writes the measured constants to a JSON file, for `coordinator plan --constants`. */
export async function writeConstants(path: string, constants: Constants): Promise<void> {
  await writeFile(path, `${JSON.stringify(constants, null, 2)}\n`);
}

/** Ends the measurement with an error: with fewer threads than it says, a figure would be wrong. */
function fail(message: UserMessage): never {
  throw new Error(message.print());
}

const pause = (goOn: () => void): void => void setImmediate(goOn);

/**
 * Copies a long array of numbers until all of the coordinator's threads take part: they start with
 * the first one.
 */
async function untilShared(threads: OwnThreads, flat: Float32Array): Promise<void> {
  const copy = new Float32Array(flat.length);
  for (let own = flat.length; own === flat.length;) {
    own = 0;
    const work = (start: number, end: number): void => {
      copy.set(flat.subarray(start, end), start);
      own += end - start;
    };
    await inTurns(threads.share(flat.length, work, { do: 'copy', flats: [copy, flat] }), pause);
  }
}

/**
 * Median wall time of a piece of work, done as the coordinator does it: seeing to other things
 * between parts.
 */
async function secondsOf(work: () => Chunked<void>): Promise<number> {
  const samples: number[] = [];
  for (let repeat = -2; repeat < repeats; repeat += 1) {
    const startMs = performance.now();
    await inTurns(work(), pause);
    if (repeat >= 0) samples.push((performance.now() - startMs) / 1000);
  }
  return median(samples);
}

/**
 * Seconds of processor time for a byte of a message that is packed and sent, or received and
 * checked.
 */
async function secondsOfMessages(flat: Float32Array): Promise<number> {
  const server = await listen('tcp://127.0.0.1:0');
  const pool = createFlatPool(1, createArena(1, flat.length), flat.length);
  let arrived: (pieces: readonly Uint8Array[]) => void = () => {};
  server.serve({ message: (_peer, pieces) => arrived(pieces), down: () => {} });
  const client = await new Promise<ReturnType<typeof connect>>((resolve) => {
    const own = connect(server.endpoint, 'bench', {
      up: () => resolve(own),
      message: () => {},
      down: () => {},
    });
  });
  const samples: number[] = [];
  for (let repeat = -1; repeat < repeats; repeat += 1) {
    const before = process.cpuUsage();
    const snapshot = flat.subarray();
    const { payload, frames } = atOnce(
      inlineCarrier.pack([
        { key: 'gradient', version: repeat, live: flat, snapshot: () => ready(snapshot) },
      ]),
    );
    const pieces = await new Promise<readonly Uint8Array[]>((resolve) => {
      arrived = resolve;
      client.send(frames);
    });
    const flats = atOnce(inlineCarrier.unpack(payload, framesOf(pieces), pool));
    if (!Array.isArray(flats)) throw new Error('the message did not arrive whole');
    flats.forEach(pool.give);
    const { user, system } = process.cpuUsage(before);
    if (repeat >= 0) samples.push((user + system) / 1e6);
  }
  await client.close(0);
  await server.close(0);
  return median(samples) / (2 * flat.byteLength);
}

function median(samples: readonly number[]): number {
  return samples.toSorted((a, b) => a - b)[samples.length >> 1]!;
}
