/**
 * A fault plan: what happens to a run of real processes, and when. It is data, so that a table of
 * faults can be read, and a plan that was drawn by chance can be printed and repeated.
 */
import type { CarrierMix } from './cluster.ts';
import type { ActionName, MangleName, Target } from './actions.ts';
import type { MessageType } from './frame-link.ts';

export type Moment =
  /** The moment when the run has done so many steps. */
  | { readonly step: number }
  /** The moment when the nth message of this type passes on the worker's link. */
  | { readonly message: MessageType; readonly nth: number; readonly of: Target }
  /** The moment when such an event is in events.jsonl, or so many of them. */
  | { readonly event: string; readonly times?: number }
  /** The moment when the worker or the coordinator has printed this. */
  | { readonly says: RegExp; readonly by: Target };

export interface Entry {
  /** When the action is done; undefined: right after the entry before. */
  readonly at?: Moment;
  readonly do: ActionName;
  readonly to: Target;
  /** Size of the fault: milliseconds, or bytes per second. */
  readonly value?: number;
}

export interface MessageFault {
  readonly of: Target;
  readonly message: MessageType;
  /** The first message that the fault happens to, counted from 1; `times` is how many. */
  readonly nth: number;
  readonly times?: number;
  readonly do: MangleName;
}

/**
 * An event or a printed sentence that must be found in the end, so that a fault that did nothing is
 * no success.
 */
export type Evidence =
  | { readonly event: string; readonly with?: Readonly<Record<string, unknown>> }
  | { readonly says: RegExp; readonly by: Target };

export interface Scenario {
  /** Names of the workers. Default: `a` and `b`. */
  readonly workers?: readonly string[];
  readonly carrier?: CarrierMix;
  /** Further flags of the coordinator. */
  readonly args?: readonly string[];
  /** Environment variables of single workers, by name. */
  readonly environment?: Readonly<Record<Target, NodeJS.ProcessEnv>>;
  /** Workers that do not start with the run, but only by an entry. */
  readonly late?: readonly Target[];
  /** Whether the clocks of all processes can be shifted. */
  readonly clock?: true;
  /** Size of the disk that the run directory is on, in megabytes. */
  readonly diskMegabytes?: number;
  readonly messages?: readonly MessageFault[];
  readonly entries?: readonly Entry[];
  readonly shows?: readonly Evidence[];
  /**
   * Entries and evidence for a mesh, where workers wait for each other's tensors, in place of the
   * scenario's own.
   */
  readonly inMesh?: Pick<Scenario, 'entries' | 'shows'>;
}
