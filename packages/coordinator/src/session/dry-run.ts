/**
 * `coordinator --dry-run`: plans and checks a run with the functions that `runTraining` calls, and
 * prints the plan and the networks instead of training. It has no warning or refusal of its own.
 */
import { resolve } from 'node:path';
import { explainUnreported, type Logger, type ModelSummary, runsOn } from '@lockstep/shared';
import { announceChanges, describeResume } from '../reporting/announce-start.ts';
import { checkVacant } from '../planning/advice/refusals.ts';
import { formatPlan } from '../reporting/plan-table.ts';
import { checkSecret } from '../planning/start/check-resume.ts';
import { planNewStart, planResumedStart } from '../planning/start/plan-start.ts';
import { derived, type PlanValues } from '../planning/plan-values.ts';
import type { RunRequest } from '../planning/request.ts';
import { readRunMetadata } from '../planning/run-metadata.ts';
import { withCleanups } from '../machine/cleanups.ts';
import { readAccess } from './host.ts';
import type { Placement } from '../planning/placement/place-workers.ts';
import { placeTraining, type PlannedTraining, planTraining } from '../planning/plan-training.ts';
import { remarkOnPlan, situationOf, warnOfPlan } from '../planning/review-plan.ts';
import { inspectModel } from '../machine/local-workers/inspect-model.ts';
import { advise } from '../planning/advice/advise.ts';
import { findNoisyBatchNorm } from '../planning/advice/batch-normalization.ts';
import { previewModel, type Summarize } from '../planning/preview-model.ts';
import { formatNetworks } from '../reporting/layer-table.ts';

export function dryRun(
  request: RunRequest,
  log: Logger,
  print: (text: string) => void,
  summarize: Summarize = inspectModel,
): Promise<void> {
  return withCleanups(async (cleanups) => {
    // Nothing has to be saved, so a signal may simply end the process.
    const first = (await planTraining(request, { log, stop: new Promise(() => {}) }, cleanups))!;
    const {
      commandLine,
      options,
      origin: { resumes },
    } = first;
    // Checks the keys and the token that are given. The default ones would be written.
    await readAccess({ ...options, epsilon: undefined, insecure: true }, log);
    const stored = withStoredBases(first);
    const start = await (resumes === undefined
      ? planNewStart(stored, log)
      : planResumedStart(resumes, stored, log));
    if (resumes === undefined && options.runDir !== undefined)
      await checkVacant(resolve(options.runDir), commandLine, first);
    checkSecret(first, options, start.checkpoint?.cursor.step ?? 0);
    const { planned, summary } = await previewModel(
      first,
      start.checkpoint,
      { summarize, log },
      cleanups,
    );
    const placement = await placeTraining(planned, start, log, cleanups);
    const workers = {
      ...explainWorkers(planned, placement),
      ...explainBackend(planned, placement),
    };
    print(
      formatPlan({ ...planned.plan.values, ...explainPrecision(planned, placement), ...workers }),
    );
    if (summary !== undefined)
      print(`\n${formatNetworks(planned.recipe, summary.layers, options.logLevel === 'debug')}`);
    if (resumes !== undefined) print(`\n${describeResume(start, resumes)}`);
    announceChanges(start.steering, log);
    warnOfPlan(planned, placement, log);
    if (summary !== undefined) warnOfModel(summary, planned, placement, log);
    remarkOnPlan(planned, placement, log);
  });
}

/** The warnings that a real run gives once a worker has built the networks. */
function warnOfModel(
  { manifests, split }: ModelSummary,
  planned: PlannedTraining,
  placement: Placement,
  log: Logger,
): void {
  if (split.unreported !== undefined) log.warn(explainUnreported(split.unreported));
  const finding = findNoisyBatchNorm(manifests, planned.plan.run);
  if (finding !== undefined) log.warn(advise(finding, situationOf(planned, placement)));
}

/** A dry run downloads no bases, so it takes them to be those of the stored run. */
function withStoredBases(planned: PlannedTraining): PlannedTraining {
  const { base } = planned.origin;
  const bases = base && readRunMetadata(base.file).bases;
  if (bases === undefined || planned.recipe.bases === undefined) return planned;
  return { ...planned, plan: { ...planned.plan, run: { ...planned.plan.run, bases } } };
}

/** Corrects the row of the precision where `tf32` means float32. */
function explainPrecision(
  { expected, plan }: PlannedTraining,
  { options, devices }: Placement,
): PlanValues {
  if (plan.values['precision']?.value !== 'tf32') return {};
  const lacksGpus = options.spawn
    ? devices.gpus.length === 0
    : expected.isGuess && expected.kind === 'cpu';
  if (options.epsilon !== undefined)
    return { precision: { value: 'float32', ...derived(['epsilon']) } };
  return lacksGpus
    ? { precision: { value: 'float32', ...derived(['devices'], 'only NVIDIA GPUs have TF32') } }
    : {};
}

function explainWorkers(
  { context, expected }: PlannedTraining,
  { options, devices: { workers, gpus, threads = 1 } }: Placement,
): PlanValues {
  const given = context.given?.['workers'];
  if (!options.spawn)
    return {
      devices: expected.isGuess
        ? {
            value: `${expected.kind.toUpperCase()}s`,
            ...derived(['this machine'], 'a guess, until the first worker joins'),
          }
        : { value: 'any', origin: 'file', reason: 'a stored plan is the same on all' },
      workers: { value: workers, ...(given ?? { origin: 'default' }) },
    };
  const onCpus = threads === 1 ? 'one thread per worker' : `${threads} threads per worker`;
  return {
    devices:
      gpus.length > 0 || runsOn(options.backend, 'any-gpu')
        ? {
            value: 'GPUs',
            ...derived(
              ['this machine'],
              gpus.length > 0
                ? [...new Set(gpus.slice(0, workers).map(({ name }) => name))].join(', ')
                : 'WebGPU',
            ),
          }
        : { value: 'CPUs', ...derived(['this machine'], onCpus) },
    workers: {
      value: workers,
      ...(given ?? derived(gpus.length > 0 ? ['devices'] : ['devices', 'shards'])),
    },
  };
}

/** Shows the rule of `--backend auto`, and with `--spawn` what comes of it here. */
function explainBackend(
  { context, expected, options: asked }: PlannedTraining,
  { options, devices, order: { gpuBackends, backends, reason } }: Placement,
): PlanValues {
  if (asked.backend !== 'auto')
    return {
      backend: { value: asked.backend, ...(context.given?.['backend'] ?? { origin: 'typed' }) },
    };
  if (options.spawn ? devices.backend === undefined : expected.kind === 'gpu') {
    const { gpuBackend = options.spawn ? options.backend : gpuBackends.join(', else ') } = devices;
    const rule =
      gpuBackends.length > 1 ? 'GPUs get cuda where that works, and else jit' : undefined;
    return { backend: { value: gpuBackend, ...derived(['devices'], rule) } };
  }
  const { backend = backends.join(', else ') } = devices;
  const isSecond = options.spawn && backend !== backends[0];
  const why = isSecond ? `${reason}; ${backends[0]} is not available here` : reason;
  return {
    backend: {
      value: backend,
      ...derived(['model', ...(options.spawn ? ['this machine'] : [])], why),
    },
  };
}
