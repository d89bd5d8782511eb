/** Logs entries of events.jsonl, checkpoints and evaluations. */
import {
  carrierWords,
  type Logger,
  UserMessage,
  msg,
  orderOfMetric,
  qualityName,
  type Reason,
} from '@lockstep/shared';
import { shortPath } from '../options/short-path.ts';
import type { RecordEntry } from '../training/core/reports.ts';
import { readyWorkers, type State } from '../training/core/state.ts';
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';
import { formatNumber, sentenceOf } from './live/event-text.ts';

/**
 * The log level for each kind of event in events.jsonl. Kinds that are missing here are warnings.
 */
const levels: Partial<Record<RecordEntry['event'], keyof Logger>> = {
  'worker-wrong': 'error',
  'shards-reassigned': 'debug',
  'loan-unchecked': 'debug',
  'mesh-connected': 'info',
  training: 'info',
  'rate-lowered': 'info',
};

/** The sentence of an entry, with the options in its reason as data. */
function messageOf(entry: RecordEntry, parts: Reason['parts']): UserMessage | string {
  const sentence = sentenceOf(entry);
  if (parts === undefined) return sentence;
  const reason = new UserMessage(parts);
  const [before = '', after] = sentence.split(reason.print());
  // A long reason was cut.
  return after === undefined ? sentence : msg`${before}${reason}${after}`;
}

const orderWords = { min: ' (lower is better)', max: ' (higher is better)' } as const;

/** A metric with its value. `explainsOrder`: it also says which direction is better, if known. */
function describeMetric(name: string, value: number, explainsOrder: boolean): string {
  const order = explainsOrder ? orderOfMetric(name) : undefined;
  return `${name} ${formatNumber(value)}${order === undefined ? '' : orderWords[order]}`;
}

/**
 * Logs the events of a run. `isDriven`: the program that drives the run
 * judges its evaluations itself.
 */
export function logEvents(log: Logger, isDriven = false): Callback {
  let topology: string | undefined;
  let state: State | undefined;
  let hasExplainedQuality = false;
  /**
   * Whether a worker has left since the last step. What that has cost is known only at the next
   * step, since replicas may take their steps with them.
   */
  let hasLostWorker = false;
  /** Whether steps had to be computed again since the last one, which has a warning of its own. */
  let hasLostSteps = false;
  const onEvent = handleEvents({
    'change-state': (event) => void ({ state } = event),
    'write-off': () => void (hasLostSteps = true),
    record({ entry, parts }) {
      if (entry.event === 'worker-left' && state?.stage !== 'gathering') hasLostWorker = true;
      // `reportProgress` logs each wait once.
      if (entry.event === 'waiting') return;
      if (entry.event === 'topology') {
        if (entry.way !== topology) log.info(sentenceOf(entry));
        topology = entry.way;
        return log.debug(parts === undefined ? entry.reason : new UserMessage(parts));
      }
      if (entry.event !== 'worker-joined')
        return log[levels[entry.event] ?? 'warn'](messageOf(entry, parts));
      const { worker, backend, device, card = device, host, carrier } = entry;
      log.info(`Worker ${worker} joined: ${backend} on ${card}, host ${host}.`);
      log.debug(`Worker ${worker} exchanges tensors ${carrierWords[carrier]}.`);
    },
    'written-checkpoint': ({ path }) => log.info(`Saved checkpoint ${shortPath(path)}`),
    'fail-checkpoint'({ error, isLast }) {
      const reason = error instanceof Error ? error.message : String(error);
      if (!isLast) log.error(`A checkpoint could not be written; training continues: ${reason}`);
    },
    'report-step'({ line: { step, gradientNorm } }) {
      if (hasLostWorker && !hasLostSteps) {
        const { length } = readyWorkers(state!);
        log.info(
          `No step was lost. Training goes on with ${length} worker${length === 1 ? '' : 's'}.`,
        );
      }
      hasLostWorker = false;
      hasLostSteps = false;
      // TF.js itself refuses to differentiate most of these operations. In a part of a loss they
      // are useful.
      const still =
        step === 1 ? Object.keys(gradientNorm).filter((phase) => gradientNorm[phase] === 0) : [];
      if (still.length > 0)
        log.warn(
          `The gradient of ${still.join(', ')} is 0 in the first step, so the model may learn nothing. Check the loss: comparisons, argMax and rounding have no gradient.`,
        );
    },
    // Numbers that are not finite end no run: the weights do not depend on an evaluation.
    'complete-evaluation'({ line: { step, modelStep, evaluation, metrics } }) {
      const ofKept = modelStep === undefined ? '' : `, of the model kept from step ${modelStep}`;
      const about = `Evaluation ${evaluation} after step ${step}${ofKept}`;
      const stats = Object.entries(metrics);
      // A recipe's own metrics are known to its author, but Lockstep's scores of images are not.
      const explainsOrder = evaluation === qualityName && !hasExplainedQuality;
      hasExplainedQuality ||= explainsOrder;
      const shown = stats.map(([name, value]) => describeMetric(name, value, explainsOrder));
      log.info(`${about}: ${shown.join(', ')}.`);
      for (const [name, value] of stats)
        if (!Number.isFinite(value) && !isDriven)
          log.warn(
            `${about}: ${name} is ${value}, and null in evaluations.jsonl. Check the recipe's metrics.`,
          );
    },
  });
  return { onEvent };
}
