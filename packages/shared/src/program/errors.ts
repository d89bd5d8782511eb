/**
 * Errors with a cause outside Lockstep's code; bugs are plain `Error`s. Never give an exit code
 * another meaning: docs/reference/exit-codes.md lists them.
 */

import { showsPassword, withoutPasswords } from './passwords.ts';
import { UserMessage, printed } from './user-message.ts';

export interface ErrorEntry {
  readonly exitCode: number;
  readonly meaning: string;
  /** Whether starting the worker again may help: then `--spawn` does so. */
  readonly retryable?: true;
  /**
   * Whether the cause may pass, so that supervisors repeat the command, maybe on another machine.
   */
  readonly passing?: true;
}

export const errorTable = {
  usage: { exitCode: 2, meaning: 'a flag is unknown, malformed, or contradicts another' },
  'config-invalid': {
    exitCode: 3,
    meaning:
      'a config file or a file of keys cannot be read, holds a bad value, or is open to others',
  },
  'data-invalid': {
    exitCode: 4,
    meaning: 'data is missing, truncated, malformed, ambiguous, or not what the recipe reads',
  },
  'recipe-invalid': {
    exitCode: 5,
    meaning: 'a recipe cannot be loaded, breaks a rule of recipes, or has a function that fails',
  },
  'address-in-use': {
    exitCode: 6,
    meaning: 'the endpoint, the metrics port or the run directory belongs to another process',
    passing: true,
  },
  'address-invalid': { exitCode: 7, meaning: 'an address cannot be parsed, resolved or bound' },
  'run-exists': {
    exitCode: 8,
    meaning: 'the run directory or its mirror holds something that the command would overwrite',
  },
  'resume-invalid': {
    exitCode: 9,
    meaning: 'there is no valid checkpoint, or a flag contradicts the run being resumed',
  },
  disk: {
    exitCode: 10,
    meaning: "the run directory, its copy (`--mirror-to`) or the user's cache cannot be written",
    passing: true,
  },
  'backend-unavailable': {
    exitCode: 11,
    meaning: 'the chosen backend, or Lockstep itself, cannot be loaded on this machine',
  },
  'gpu-unavailable': {
    exitCode: 12,
    meaning: 'the GPU asked for does not exist, cannot be used, or has too little memory',
    passing: true,
  },
  'workers-missing': {
    exitCode: 13,
    meaning: 'fewer healthy workers than --min-workers for longer than --join-timeout',
    passing: true,
  },
  'coordinator-unreachable': {
    exitCode: 14,
    meaning:
      'no coordinator answered, or none could be given an answer, within --reconnect-timeout',
    retryable: true,
    passing: true,
  },
  refused: { exitCode: 15, meaning: 'the coordinator refused this worker' },
  'version-mismatch': {
    exitCode: 16,
    meaning: 'coordinator and worker have different releases or builds of Lockstep',
  },
  'recipe-mismatch': { exitCode: 17, meaning: 'coordinator and worker hold different recipes' },
  'numerics-mismatch': {
    exitCode: 18,
    meaning:
      'a worker computes bits that differ from those of the run, or that change from one call to the next',
  },
  diverged: { exitCode: 19, meaning: 'a gradient or a loss is not finite' },
  'compute-failed': {
    exitCode: 20,
    meaning: 'the backend failed while computing',
    retryable: true,
    passing: true,
  },
  stopped: {
    exitCode: 21,
    meaning: 'SIGTERM or SIGUSR2 stopped the process in order',
    passing: true,
  },
  'audit-failed': {
    exitCode: 22,
    meaning: 'workers compute different gradients for the same shards, and none is left to decide',
  },
  'init-invalid': {
    exitCode: 23,
    meaning: 'weights to start from are missing, damaged, or do not fit the recipe',
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>;

export type ErrorCode = keyof typeof errorTable;

export const errorCodes = Object.keys(errorTable) as [ErrorCode, ...ErrorCode[]];

export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorTable, code);
}

const runErrors: ReadonlySet<ErrorCode> = new Set([
  'usage',
  'data-invalid',
  'recipe-invalid',
  'backend-unavailable',
  'gpu-unavailable',
  'recipe-mismatch',
  'numerics-mismatch',
  'init-invalid',
] as const);

/**
 * Whether the error of a worker that has loaded its backend comes from the run, such as from its
 * recipe or its size, so that the worker may still train another run.
 */
export function isRunError(code: ErrorCode): boolean {
  return runErrors.has(code);
}

/**
 * An error for people: says what is wrong, where, and what to do. Printed without a stack.
 *
 * @example
 * import { LockstepError, train } from 'lockstep';
 *
 * try {
 *   await train({ data: 'photos/', spawn: true }).result;
 * } catch (error) {
 *   if (!(error instanceof LockstepError)) throw error;
 *   console.error(error.code, error.message);
 *   process.exitCode = error.exitCode;
 * }
 */
export class LockstepError extends Error {
  readonly code: ErrorCode;
  readonly #sentence: UserMessage | string;

  constructor(code: ErrorCode, sentence: UserMessage | string, options?: ErrorOptions) {
    super(withoutPasswords(printed(sentence)), showsPassword(options?.cause) ? {} : options);
    this.#sentence = sentence;
    this.name = 'LockstepError';
    this.code = code;
  }

  /** The message with the options that it names as data. */
  get structured(): UserMessage {
    const sentence = this.#sentence;
    // Code may add to the message of an error that it has caught.
    const isCurrent = sentence instanceof UserMessage && sentence.print() === this.message;
    return isCurrent ? sentence : new UserMessage([this.message]);
  }

  get exitCode(): number {
    return errorTable[this.code].exitCode;
  }
}
