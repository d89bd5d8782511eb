/**
 * What each instruction set implements.
 *
 * Generated code is a set of *routines*, and a thread runs a *list* of calls to them. A call is the
 * routine's address followed by its arguments, each in 64 bits, and every routine ends by jumping to
 * the next call ("threaded code"). So the code holds no address of a buffer, and a kernel that a
 * recurrent network runs a thousand times is there once.
 */
import type { Instruction } from '../ir/kernel.ts';
import type { Machine } from '../ir/machine.ts';
import type { Lookup } from '../ir/nest.ts';
import type { Code } from './code.ts';

/** The positions of the routines that are no kernels. */
export interface Control {
  /** A function of C, whose argument is a frame. It runs the list that the frame's first word names. */
  readonly enter: number;
  /** Returns from `enter`. */
  readonly leave: number;
  /** (counter, value, yield): waits for a counter to reach a value, and calls `yield` now and then. */
  readonly wait: number;
  /**
   * (counter, count, parts): adds 1 to the counter of a queue. If that was below `count`, goes on at
   * the call that it numbers in the list `parts`.
   */
  readonly take: number;
  /** Goes back to the thread's last `take`. */
  readonly resume: number;
  /** (counter): adds 1, after which other threads see what this one has written. */
  readonly signal: number;
}

/** The bytes of a frame before the elements that `framePointer` reaches. */
export const frameHeader = {
  firstCall: 0,
  savedPointer: 8,
  lastTake: 16,
  counters: 24,
  bytes: 256,
} as const;

/** How often `wait` looks at its counter before it offers the core to other threads. */
export const spinsBeforeYield = 200;

/** Writes machine code. `body` writes what comes within. */
export interface Assembler {
  writeControl(): Control;
  /** A routine whose arguments are the addresses of a kernel's pointers. */
  kernel(pointerCount: number, body: () => void): void;
  instruction(instruction: Instruction): void;
  advance(pointer: number, bytes: number): void;
  /** `level`: how many loops lie within one another in the body. */
  repeat(count: number, level: number, body: () => void): void;
  /** Runs the body at a row of the table. An index outside it is skipped, and noted if it is an error. */
  lookUp(lookup: Lookup, body: () => void): void;
  repeatable(body: () => void): void;
}

/**
 * The bytes of a thread's record at which its loop finds functions of C and their arguments. For ever,
 * it calls `wait(start, forever)` until that returns 0, then `entry(argument)`, and then `post(end)`.
 */
export const threadRecord = {
  wait: 0,
  start: 8,
  forever: 16,
  entry: 24,
  argument: 32,
  post: 40,
  end: 48,
  bytes: 64,
} as const;

export interface Target extends Machine {
  readonly createAssembler: (code: Code) => Assembler;
  /** Returns the code of a function of C that takes a `threadRecord`, and never returns. */
  readonly writeThreadLoop: () => Uint8Array;
}

/** How functions of C are called: Windows has a convention of its own on x64. */
export type CallingConvention = 'posix' | 'win32';
