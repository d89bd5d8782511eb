/** What a run directory and its bucket hold, as the decisions of this folder see it. Types only. */
import type { LoggedRollback } from '../../migrate/index.ts';
import type { RunRecord } from './record.ts';

export interface StoredState extends RunRecord {
  readonly runId: string | undefined;
  /** The names of the checkpoints, newest first. */
  readonly checkpoints: readonly string[];
}

export interface DirectoryState extends StoredState {
  readonly path: string;
  /** The length of the run in config.json. */
  readonly steps: number | undefined;
  /** The step that summary.json describes, if there is one. */
  readonly summaryStep: number | undefined;
  readonly linkedFolders: readonly LinkedFolder[];
  /** The rollbacks that have no record in config.json. */
  readonly formerRollbacks: readonly LoggedRollback[];
}

export interface BucketState extends StoredState {
  readonly url: string;
  /** The checkpoints that went straight to the bucket, because the directory could not be written. */
  readonly rescued: readonly string[];
  /** The `wentBackInTerm` of the newest checkpoint's history, if it has one. */
  readonly wentBackInTerm: number | undefined;
}

/** A folder of checkpoints that is a link or a mount, and so may be shared with another directory. */
export interface LinkedFolder {
  /** Its name in the run directory, and its real path. */
  readonly name: string;
  readonly target: string;
  readonly whereabouts: Whereabouts;
}

/**
 * Whether a directory is the one that last wrote to its mirror, or to a linked folder. `elsewhere`:
 * it is not, and that one is not found, so the run was either moved or copied from another machine.
 */
export type Whereabouts =
  | { readonly kind: 'home' | 'elsewhere' }
  | { readonly kind: 'copy'; readonly original: string };
