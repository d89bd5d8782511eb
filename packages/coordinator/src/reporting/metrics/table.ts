/**
 * Every metric of the coordinator: docs/reference/metrics.md is made from this table, and
 * dashboards rely on its names.
 */
import {
  carrierNames,
  counter,
  gauge,
  handshakeRefusals,
  histogram,
  type MetricTable,
} from '@lockstep/shared';
import { collapseSigns } from '../../storage/run/collapse.ts';
import { workerStates } from '../../training/core/describe.ts';
import {
  dropReasons,
  leaveReasons,
  loanOutcomes,
  refusalCodes,
  transferDirections,
} from '../../training/core/reports.ts';
import { stages } from '../../training/core/state.ts';
import { stragglerCauses } from '../../training/core/stragglers.ts';

/**
 * The parts of the time from one weight update to the next, in order. They add up to the whole
 * time.
 */
export const phaseParts = [
  'idle',
  'checkpoint',
  'data',
  'serialise',
  'send',
  'compute',
  'wait',
  'reduce',
  'apply',
] as const;
export type PhasePart = (typeof phaseParts)[number];

/**
 * The parts of a worker's time for one weight update (a round), in order. They add up to the round.
 */
export const workerParts = ['compute', 'link', 'waiting'] as const;
export type WorkerPart = (typeof workerParts)[number];

export const outcomes = ['completed', 'stopped', 'failed'] as const;
export type Outcome = (typeof outcomes)[number];

export const topologies = ['star', 'replicas'] as const;

export const directions = ['sent', 'received'] as const;

/**
 * Upper bounds of histogram buckets for step times, in seconds: from a small step on a GPU to a
 * large one on a slow CPU.
 */
const stepBuckets = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60,
];
/**
 * Upper bounds of histogram buckets for workers' times: fewer, since every worker has its own
 * series.
 */
const workerBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60];
const checkpointBuckets = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

/**
 * Labels of metrics that exist for each phase, and in it for each network that the phase updates.
 */
const ofNetwork = { phase: 'phases', network: 'networks' } as const;

export const metricTable = {
  buildInfo: gauge(
    'lockstep_build_info',
    'Always 1. Versions of the coordinator and of its protocol.',
    {
      version: 'open',
      protocol: 'open',
    },
  ),
  runInfo: gauge(
    'lockstep_run_info',
    'Always 1. The run that is being trained. backend is empty until a new run has chosen one.',
    {
      run_id: 'open',
      recipe: 'open',
      seed: 'open',
      backend: 'open',
    },
  ),
  coordinatorTerm: gauge('lockstep_coordinator_term', "Number of starts of the run's coordinator."),
  runStep: gauge(
    'lockstep_run_step',
    'Completed steps of the whole run. A resume sets it back to the checkpoint.',
  ),
  runPlannedSteps: gauge('lockstep_run_planned_steps', 'Steps at which the run is complete.'),
  runStage: gauge(
    'lockstep_run_stage',
    'Always 1, for the current stage of the run: gathering (waits for its first workers), training, starved (waits for lost workers), ended.',
    { stage: stages },
  ),
  runOutcome: gauge(
    'lockstep_run_outcome',
    'Whether (1 or 0) the run has ended this way. The coordinator waits up to six seconds for a last scrape by each Prometheus, which has it.',
    { outcome: outcomes },
  ),
  runCollapsed: gauge(
    'lockstep_run_collapsed',
    'Whether (1 or 0) the run is much worse than it was, by this sign: quality (the fid or coverage of its images, also if they stay those of noise) or loss (its median over 25 steps is 30 times that of the first step, or a single loss has stayed at twice its lowest for 300 steps).',
    { sign: collapseSigns },
  ),
  runRemaining: gauge(
    'lockstep_run_remaining_seconds',
    'Estimated time until the run is complete, at the speed of the last half minute.',
  ),
  steps: counter('lockstep_steps_total', 'Steps that this coordinator process completed.'),
  images: counter(
    'lockstep_images_total',
    'Training samples in the steps that this coordinator process completed.',
  ),
  loss: gauge(
    'lockstep_loss',
    "Mean loss over the batch in the phase's last round, for each network that the phase updates.",
    ofNetwork,
  ),
  gradientNorm: gauge(
    'lockstep_gradient_norm',
    "L2 norm of the network's gradient in the phase's last round, before clipping.",
    ofNetwork,
  ),
  updateNorm: gauge(
    'lockstep_update_norm',
    "L2 norm of the change that a round of the phase made to the network's weights. Measured in one round every few seconds.",
    ofNetwork,
  ),
  learningRate: gauge(
    'lockstep_learning_rate',
    "The network's learning rate, if a schedule changes it.",
    { network: 'networks' },
  ),
  privacyEpsilon: gauge(
    'lockstep_privacy_epsilon',
    'The epsilon of a private run (--epsilon): what it has spent so far, and its budget.',
    {
      kind: ['spent', 'budget'],
    },
  ),
  nonFiniteRounds: counter(
    'lockstep_nonfinite_rounds_total',
    'Rounds whose loss or gradient was not finite. Each is computed once more; if it is still not finite, the run ends or leaves the round out (--on-nonfinite).',
    { phase: 'phases' },
  ),
  recipeMetric: gauge(
    'lockstep_recipe_metric',
    "A mean that the recipe reports beside its loss, in the phase's last round. At most 32 names a phase.",
    { phase: 'phases', name: 'open' },
  ),
  evaluationMetric: gauge(
    'lockstep_evaluation_metric',
    'A metric of the newest evaluation (--evaluate-every): a mean over held-out data, or the fid or coverage of generated images (evaluation quality). At most 32 names an evaluation.',
    { evaluation: 'open', name: 'open' },
  ),
  stepDuration: histogram(
    stepBuckets,
    'lockstep_step_duration_seconds',
    "Time from a step's first WORK to its last weight update.",
  ),
  phaseTime: counter(
    'lockstep_phase_time_seconds_total',
    'Time from one commit to the next, by part: idle (no round was under way), checkpoint (until one has read the model), data (gathering samples), serialise, send, compute (forward and backward, of the slowest worker), wait (links, queues, other delays), reduce (adding shards), apply (clip, update). The parts add up.',
    { phase: 'phases', part: phaseParts },
  ),
  workers: gauge(
    'lockstep_workers',
    'Connected workers. spare: ready, but without a shard in this round.',
    { state: workerStates },
  ),
  workersWanted: gauge('lockstep_workers_wanted', 'Workers that the run was asked to train with.'),
  workerJoins: counter(
    'lockstep_worker_joins_total',
    'Workers that joined, rejoining ones included.',
  ),
  workerLeaves: counter(
    'lockstep_worker_leaves_total',
    'Workers that had joined and are gone: disconnected (the connection was lost), left (by themselves), timeout (they missed a deadline), expelled (for what they sent).',
    { reason: leaveReasons },
  ),
  workerQuarantines: counter(
    'lockstep_worker_quarantines_total',
    'Quarantines of workers that were repeatedly late: for a while, such a worker gets shards only if no other worker can take them.',
  ),
  workerRefusals: counter(
    'lockstep_worker_refusals_total',
    'Refused workers, by error code (docs/reference/exit-codes.md).',
    {
      code: refusalCodes,
    },
  ),
  handshakeRefusals: counter(
    'lockstep_handshake_refusals_total',
    'Connections that failed before their first message: a key that is unknown or revoked, a key on one side only, a wrong key of the coordinator, another protocol than ZeroMQ, or a closed connection.',
    { reason: handshakeRefusals },
  ),
  workerInfo: gauge(
    'lockstep_worker_info',
    'Always 1. A worker that has joined. worker is its --name, local-0 and so on if the coordinator started it, otherwise a slot, which it gets again when it is restarted. name is its name in the log. All series that name a worker end a minute after it has left; workers beyond 256 share the series other.',
    {
      worker: 'open',
      name: 'open',
      host: 'open',
      backend: 'open',
      device: 'open',
      carrier: 'open',
    },
  ),
  workerCompute: histogram(
    workerBuckets,
    'lockstep_worker_compute_seconds',
    'Time that a worker computed for a WORK.',
    { worker: 'open' },
  ),
  workerAnswer: histogram(
    workerBuckets,
    'lockstep_worker_answer_seconds',
    'Time from sending a WORK to the arrival of its answer: computing, and messages under way.',
    { worker: 'open' },
  ),
  workerTime: counter(
    'lockstep_worker_time_seconds_total',
    "A worker's time in committed rounds, by part: compute, link (messages under way, in queues or in its process; among replicas, until the others have its gradients), waiting (for other workers and the coordinator). The parts add up to its rounds; for an answer that came too late, to the time until it came.",
    { worker: 'open', part: workerParts },
  ),
  workerLate: gauge(
    'lockstep_worker_late_seconds',
    'How much later than the median worker it answers: the median of its last rounds.',
    {
      worker: 'open',
    },
  ),
  workerStraggler: gauge(
    'lockstep_worker_straggler',
    'Whether (1 or 0) a worker is repeatedly late, by cause: compute (it computes longer), link (its messages take longer). Other workers wait for it, or compute its shards as well.',
    { worker: 'open', cause: stragglerCauses },
  ),
  shardsReassigned: counter(
    'lockstep_shards_reassigned_total',
    'Shards of lost workers that were assigned again.',
  ),
  shardsCopied: counter(
    'lockstep_shards_copied_total',
    'Shards that another worker computed as well, because their answer was late.',
  ),
  shardsAudited: counter(
    'lockstep_shards_audited_total',
    'Shards that two workers computed with equal results (--audit).',
  ),
  auditDifferences: counter(
    'lockstep_audit_differences_total',
    'WORKs with two different answers. None counts until two workers agree.',
  ),
  workersWrong: counter(
    'lockstep_workers_wrong_total',
    'Workers whose answer differed from two equal ones. They get no more work, unless they corrected themselves when no other worker could decide.',
  ),
  resultsDropped: counter(
    'lockstep_results_dropped_total',
    'Ignored results, by what did not match.',
    { reason: dropReasons },
  ),
  damagedMessages: counter(
    'lockstep_damaged_messages_total',
    'Messages whose tensors did not match their checksums. They are not used, and the WORK is sent again.',
    { direction: directions },
  ),
  transferredBytes: counter(
    'lockstep_transferred_bytes_total',
    "Bytes exchanged with workers: inline, all of the messages without the transport's own framing; shm, tensors and messages in shared memory.",
    { carrier: carrierNames, direction: directions },
  ),
  meshSentBytes: counter(
    'lockstep_mesh_sent_bytes_total',
    'Bytes that a worker sent to other replicas in committed rounds, without tensors in shared memory.',
    { worker: 'open' },
  ),
  topology: gauge(
    'lockstep_topology',
    'Whether (1 or 0) the run has chosen this way to add gradients: in the coordinator (star), or among the workers (replicas).',
    { way: topologies },
  ),
  meshPaused: gauge(
    'lockstep_mesh_paused',
    'Whether (1 or 0) a star stands in for the mesh, because workers cannot connect to each other or loans fail again and again. It is 0 again once they connect, and after a successful loan to all workers.',
  ),
  loans: counter(
    'lockstep_loans_total',
    'Loans of the model to replicas, by their end: complete, recalled (early, with no step lost), fruitless (before the first round), lost (no replica was left), differed (replicas were not equal).',
    { outcome: loanOutcomes },
  ),
  stepsLost: counter(
    'lockstep_steps_lost_total',
    'Steps of loans that were lost or differed. They are computed again.',
  ),
  modelTransferTime: counter(
    'lockstep_model_transfer_seconds_total',
    'Time in which training waited for the model to reach replicas (lend) or to come back (return).',
    { direction: transferDirections },
  ),
  checkpointDuration: histogram(
    checkpointBuckets,
    'lockstep_checkpoint_duration_seconds',
    'Time that writing a checkpoint took.',
  ),
  checkpointLastSuccess: gauge(
    'lockstep_checkpoint_last_success_timestamp_seconds',
    'When this coordinator process last wrote a checkpoint, in seconds since 1970.',
  ),
  checkpointSize: gauge(
    'lockstep_checkpoint_size_bytes',
    'Size of the last checkpoint, all of its files together.',
  ),
  checkpointFailures: counter(
    'lockstep_checkpoint_failures_total',
    'Checkpoints that could not be written. The one before stays valid.',
  ),
  mirrorCheckpointTime: gauge(
    'lockstep_mirror_checkpoint_timestamp_seconds',
    'With --mirror-to: when the newest checkpoint that is whole in the bucket was written or resumed, in seconds since 1970. Before the first, when the run started.',
  ),
  mirrorCheckpointStep: gauge(
    'lockstep_mirror_checkpoint_step',
    'With --mirror-to: the step of the newest checkpoint that is whole in the bucket.',
  ),
} satisfies MetricTable;
