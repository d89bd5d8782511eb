/** What a session is to do: a training (`train-job.ts`) or a pool (`pool/pool-job.ts`). */
import type { DatasetInfo } from '@lockstep/data/core';
import type { Carriers, Recipe } from '@lockstep/shared';
import type { Addresses } from '../reporting/announce.ts';
import type { RecorderOptions } from '../reporting/recorder.ts';
import type { RosterOptions } from '../reporting/roster.ts';
import type { RecordEvent } from '../reporting/run-events.ts';
import type { CheckpointStore } from '../storage/checkpoint/store.ts';
import type { RuntimeOptions } from '../training/runtime.ts';
import type { Cleanups } from '../machine/cleanups.ts';

export interface Job {
  readonly recipe: Recipe;
  /** Called once workers have an address to connect to. None is answered before it resolves. */
  open(endpoint: string, cleanups: Cleanups): Promise<OpenJob>;
  /** Called for a job with files when both ports are open, so that nothing refuses it any more. */
  begin(addresses: Addresses): Promise<void>;
  /** Returns the model of the checkpoint, if there is one, and the means to create others. */
  prepareModels(
    carriers: Carriers,
    record: RecordEvent,
  ): Pick<RuntimeOptions, 'restored' | 'createModel'>;
}

export interface OpenJob extends Pick<
  RuntimeOptions,
  'plan' | 'start' | 'batches' | 'heldOut' | 'driver'
> {
  /** Undefined for a job that records nothing, and so has no metrics and no live page. */
  readonly files: JobFiles | undefined;
}

/** The run directory of a job, and what is recorded there. */
export interface JobFiles
  extends
    Pick<RecorderOptions, 'directory' | 'previewer' | 'resumed' | 'identity'>,
    Pick<RosterOptions, 'computesWith'> {
  readonly dataset: Pick<DatasetInfo, 'count'>;
  /** Absent for a job without checkpoints. */
  readonly store?: CheckpointStore;
}
