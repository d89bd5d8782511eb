/**
 * The state that the threads of one process share: who takes which part of a job, and which threads
 * are working.
 */
import type { Routines } from '../kernels/machine-code.ts';
import type { Place } from './memory.ts';
import type { Task } from '../share.ts';

/**
 * Elements that a thread works on at a time: whole blocks of the kernels, and few enough that all
 * threads finish together.
 */
const shareLength = 2 ** 18;

export interface Job {
  /** The arithmetic to do, with addresses in place of the arrays. */
  readonly task: Omit<Task, 'flats'> & { readonly flats: readonly Place[] };
  readonly length: number;
  readonly routines: Routines;
  /** How many parts of the arrays the threads have taken, and how many are done. */
  readonly counts: Int32Array;
}

const taken = 0;
const done = 1;

/**
 * Computes one part of long arrays at each step, until this and other threads have taken all parts.
 */
export function* takeParts(
  counts: Int32Array,
  length: number,
  work: (start: number, end: number) => void,
): Generator<undefined, void> {
  for (;;) {
    const start = Atomics.add(counts, taken, 1) * shareLength;
    if (start >= length) return;
    work(start, Math.min(length, start + shareLength));
    Atomics.add(counts, done, 1);
    Atomics.notify(counts, done);
    yield;
  }
}

/** Waits until all parts of a job are done, at most `timeoutMs`. Returns whether they are. */
export function areDone(counts: Int32Array, length: number, timeoutMs: number): boolean {
  const count = Math.ceil(length / shareLength);
  const now = Atomics.load(counts, done);
  if (now < count) Atomics.wait(counts, done, now, timeoutMs);
  return Atomics.load(counts, done) === count;
}

/**
 * Which threads are working, in shared memory. Element 0 is 1 once all have to stop. Element n is 1
 * while thread n works.
 */
export type Board = Int32Array;

/** Creates the board that says which threads are working. All count as working from the start. */
export function createBoard(threads: number): Board {
  return new Int32Array(new SharedArrayBuffer(4 * (1 + threads))).fill(1, 1);
}

/** Marks a thread as working. Returns false if it has to stop. */
export function wake(board: Board, thread: number): boolean {
  Atomics.store(board, thread, 1);
  return mayWork(board);
}

export function mayWork(board: Board): boolean {
  return Atomics.load(board, 0) === 0;
}

export function rest(board: Board, thread: number): void {
  Atomics.store(board, thread, 0);
  Atomics.notify(board, thread);
}

/** Stops all threads after the part that each is working on. Waits at most `timeoutMs` for each. */
export function calm(board: Board, timeoutMs: number): void {
  Atomics.store(board, 0, 1);
  for (let thread = 1; thread < board.length; thread += 1)
    Atomics.wait(board, thread, 1, timeoutMs);
}
