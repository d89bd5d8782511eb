/**
 * Messages between a worker and the processes of its team, over Node's IPC channel: a request, then
 * its answer, one at a time. Tensors travel as between a coordinator and its workers: through
 * shared memory, or in the message where there is none.
 */
import {
  atOnce,
  type BackendChoice,
  type Bounds,
  type Carrier,
  type CarrierName,
  type Contact,
  type ErrorCode,
  type GenerateFields,
  type Loan,
  type Manifests,
  type ModelSegment,
  type Packed,
  type Reason,
  type RegionOffer,
  type Replay,
  type Rounded,
  type Split,
  type Work,
} from '@lockstep/shared';
import type { EvaluationJob, ReplayJob } from '../compute/compute-interface.ts';
import type { ReplicaCheck, Update, NetworkUpdate } from '../compute/replica-interface.ts';
import type { Costs, GradientAnswer, GradientJob } from '../compute/gradient-job.ts';
import type { Run } from '../core/events.ts';
import type { LoadedFacts } from './loader.ts';

/** A job as it is sent to a process: without its tensors. */
type JobSettings<Job> = Omit<Job, 'samples' | 'averages' | 'shardDone'>;
export type Task =
  | ({ readonly task: 'gradient' } & JobSettings<GradientJob>)
  | ({ readonly task: 'evaluate' } & JobSettings<EvaluationJob>)
  | ({ readonly task: 'replay' } & JobSettings<ReplayJob>)
  | ({ readonly task: 'generate' } & GenerateFields);

/** Which arrays are sent with a job, and in what order (`tensorsOf`). */
export type PayloadLayout = Pick<
  Work,
  'sends' | 'versions' | 'states' | 'averages' | 'sampleBytes'
>;

export type TeamRequest =
  | { readonly ask: 'load'; readonly backend: BackendChoice; readonly gpu: string | undefined }
  | {
      readonly ask: 'prepare';
      readonly run: Run;
      readonly recipeFile: string | undefined;
      readonly region: RegionOffer | undefined;
    }
  /** Prove that batches may be split. Such a process is no member of a team, and gets no other request. */
  | { readonly ask: 'prove'; readonly run: Run; readonly recipeFile: string | undefined }
  | ({ readonly ask: 'compute'; readonly task: Task; readonly cargo: PayloadLayout } & Packed)
  | ReplicaQuestion;

export type RequestOfKind<Kind extends TeamRequest['ask']> = Extract<TeamRequest, { ask: Kind }>;

/** The requests to the processes of a team during a loan (`team-replica.ts`). */
export type ReplicaQuestion =
  /** Create a replica. `peer`: the name by which the other processes know this one. */
  | ({ readonly ask: 'borrow'; readonly peer: string } & Pick<Loan, 'networks'>)
  | ({ readonly ask: 'write'; readonly segment: ModelSegment } & Packed)
  /** Begin a loan. With several `members`, which are processes, they add up among themselves. */
  | { readonly ask: 'resume'; readonly loan: Loan }
  | ({
      readonly ask: 'round';
      readonly job: JobSettings<GradientJob>;
      readonly sampleBytes: number;
      readonly addsUp: boolean;
    } & Packed)
  /** Complete this range of a round that is computed in buckets, and give it of each sum. */
  | { readonly ask: 'bucket'; readonly bounds: Bounds }
  /**
   * Apply the total: the one in this array, or without one, that which the processes have added up.
   */
  | ({ readonly ask: 'update'; readonly update: Update } & Packed)
  | { readonly ask: 'checksum'; readonly segments: readonly ModelSegment[] }
  | { readonly ask: 'read'; readonly segment: ModelSegment };

export interface BackendFacts extends LoadedFacts {
  readonly region: RegionOffer | undefined;
}

export interface ComputeFacts {
  readonly manifests: Manifests;
  readonly longestGradient: number;
  /** The part of the gradient that is rounded, by phase (`Compute.rounded`). */
  readonly rounded: readonly Rounded[];
  readonly fingerprint: string;
  /** Warning about the recipe, if the fingerprint gave one. */
  readonly remark: Reason | undefined;
  readonly carrier: CarrierName;
  readonly replicaCheck: ReplicaCheck;
}

export interface Answers {
  readonly load: BackendFacts;
  readonly prepare: ComputeFacts;
  readonly prove: Split;
  /**
   * Answer to a job: one array for each node of the summation tree, or a single one with all
   * images or descriptions.
   */
  readonly compute: Omit<GradientAnswer, 'flats' | 'pending'> &
    Packed & { readonly replay?: Replay };
  readonly borrow: { readonly contact: Contact };
  /** `isBroken`: another process sent nothing. */
  readonly resume: { readonly isBroken: boolean };
  /**
   * After adding up, the outcomes of all shards. Else its own, and an array for each of its nodes;
   * for a job in buckets no arrays, but the order in which their ranges become complete.
   */
  readonly round: Answers['compute'] & {
    readonly isBroken: boolean;
    readonly order?: readonly Bounds[];
  };
  readonly bucket: Packed;
  readonly update: { readonly updated: readonly NetworkUpdate[] | undefined };
  readonly write: object;
  readonly checksum: { readonly checksum: number | undefined };
  readonly read: Packed;
}

/** Answer of a process, or its error. `code` is undefined for a bug. */
export type Reply =
  | { readonly answer: Answers[TeamRequest['ask']] }
  | { readonly failed: Reason; readonly code: ErrorCode | undefined };

/** Sends a request to a process, and resolves with its answer. */
export type Ask = <Kind extends TeamRequest['ask']>(
  question: TeamRequest & { readonly ask: Kind },
) => Promise<Answers[Kind]>;

/** Adds up the bytes that processes have copied. They compile side by side, so one's time counts. */
export function joinCosts(answers: readonly Costs[]): Costs {
  const total = (way: 'toDevice' | 'fromDevice'): number =>
    answers.reduce((sum, { copied }) => sum + (copied?.[way] ?? 0), 0);
  const copied = { toDevice: total('toDevice'), fromDevice: total('fromDevice') };
  const compileSeconds = answers.find((each) => each.compileSeconds)?.compileSeconds;
  return {
    ...(answers.some((each) => each.copied) && { copied }),
    ...(compileSeconds && { compileSeconds }),
  };
}

export function flatsOf(carrier: Carrier, { payload, frames }: Packed): Float32Array[] {
  const pieces = frames.map((frame) => [frame]);
  const flats = atOnce(carrier.unpack(payload, pieces));
  if (flats === undefined || flats === 'damaged')
    throw new Error("A message between the worker's processes lacks its tensors.");
  return flats;
}
