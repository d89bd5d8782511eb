/** `coordinator --dry-run`: plans a run as `train` does, and prints the plan instead of training. */
import { resolve } from 'node:path';
import type { Logger } from '@lockstep/shared';
import { formatPlan } from '../reporting/plan-table.ts';
import { checkVacant } from '../setup/advice/refusals.ts';
import { derived, type PlanValues } from '../setup/plan-values.ts';
import { describePrivacy } from '../setup/privacy.ts';
import type { RunRequest } from '../setup/request.ts';
import { withCleanups } from './cleanups.ts';
import type { Placement } from './place-workers.ts';
import { placeTraining, type PlannedTraining, planTraining } from './plan-training.ts';
import { remarkOnPlan, warnOfPlan } from './review-plan.ts';

export function dryRun(
  request: RunRequest,
  log: Logger,
  print: (text: string) => void,
): Promise<void> {
  return withCleanups(async (cleanups) => {
    // Nothing has to be saved, so a signal may simply end the process.
    const planned = (await planTraining(request, { log, stop: new Promise(() => {}) }, cleanups))!;
    const { commandLine, origin, options, prepared } = planned;
    const placement = await placeTraining(planned, {}, log);
    print(formatPlan({ ...prepared.plan.values, ...explainWorkers(planned, placement) }));
    if (options.epsilon !== undefined) log.info(describePrivacy(prepared, options).guarantee);
    warnOfPlan(planned, placement, log);
    remarkOnPlan(planned, placement, log);
    if (origin.resumes === undefined && options.runDir !== undefined)
      await checkVacant(resolve(options.runDir), commandLine, prepared);
  });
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
      gpus.length > 0 || options.backend === 'webgpu'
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
