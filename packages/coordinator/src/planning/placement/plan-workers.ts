/** The part of a plan that says which workers take part, and how they work together. */
import {
  leastSegmentBytes,
  leavesHost,
  modelSegmentBytes,
  type Recipe,
  type RunSettings,
  wildcards,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import {
  guessWorkerBytes,
  type ModelSize,
} from '../../machine/local-workers/plan-local-workers.ts';
import { workerCommandFor } from '../../machine/worker-command.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Placement } from './place-workers.ts';
import { timeoutsOf } from './timeouts.ts';

interface PlannedModel extends Omit<ModelSize, 'weightBytes'> {
  readonly recipe: Recipe;
  readonly recipeFile: string | undefined;
  readonly run: RunSettings;
}

export function planWorkers(
  options: Options,
  { recipe, recipeFile, run, workerBytes, shardLength }: PlannedModel,
  { devices, order }: Pick<Placement, 'devices' | 'order'>,
  endpoint: string,
) {
  return {
    workersWanted: devices.workers,
    gpuBackends: order.gpuBackends,
    backends: order.backends,
    workerBytes: guessWorkerBytes({ weightBytes: 0, workerBytes, shardLength }),
    // An audit compares two workers' answers.
    minWorkers: Math.max(options.minWorkers, options.audit > 0 ? 2 : 1),
    ...timeoutsOf(options, run),
    lending: {
      topology: options.topology,
      prefersStar: recipe.topology === 'star',
      sharesMemory: options.carrier !== 'inline',
      segmentBytes: leastSegmentBytes(options.wire),
      modelSegmentBytes,
      wildcard: wildcards.find((host) => endpoint.startsWith(`tcp://${host}:`)),
      isOpen: leavesHost(options.bind),
    },
    allowMixedNumerics: options.allowMixedNumerics,
    auditRate: options.audit,
    workerCommand: options.spawn ? undefined : workerCommandFor(endpoint, options, recipeFile),
    hasLocalWorkers: options.spawn,
  } satisfies Partial<Plan>;
}
