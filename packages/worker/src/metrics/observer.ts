import type { tasks } from '@lockstep/shared';
import type { CopiedBytes } from '@lockstep/tensorflow';
import type { LoopPart } from './table.ts';

/** Functions that a worker calls to record its own metrics. */
export interface Observer {
  connected(isConnected: boolean): void;
  computesWith(identity: { readonly backend: string; readonly device: string }): void;
  /**
   * Records time that the worker has just spent on a part of its work. The time between such calls
   * is idle.
   */
  spent(part: Exclude<LoopPart, 'idle'>, seconds: number): void;
  answered(task: (typeof tasks)[number]): void;
  /** Records the bytes that were copied to and from the device for one gradient. */
  copied(bytes: Readonly<CopiedBytes>): void;
}

export const noObserver: Observer = {
  connected() {},
  computesWith() {},
  spent() {},
  answered() {},
  copied() {},
};
