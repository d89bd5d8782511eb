/** The gradients at a checkpoint, for the batch that its run reads next. Changes nothing in the run. */
import { LockstepError, updatedNetworks } from '@lockstep/shared';
import { inspectModel } from '../../machine/local-workers/inspect-model.ts';
import type { Options } from '../../options/option-table.ts';
import { checkCheckpoint } from '../../planning/start/check-resume.ts';
import { planRun } from '../../planning/plan-run.ts';
import type { PlanContext, PreparedRun } from '../../planning/plan.ts';
import type { Latest } from '../../storage/checkpoint/read.ts';
import type { Cursor } from '../../training/core/cursor.ts';
import { withoutEvaluations } from '../trained/trained-run.ts';

/** The gradients that one phase computes for one network. */
export interface PhaseGradients {
  readonly phase: string;
  readonly network: string;
  /** The norm for each parameter of the network's manifest. */
  readonly norms: readonly number[];
}

/** Throws a LockstepError if the run's data or bases are gone or have changed, or if a loss fails. */
export async function computeGradients(
  { checkpoint, path }: Latest,
  options: Options,
  context: PlanContext,
): Promise<PhaseGradients[]> {
  const prepared = await planRun({ ...options, ...withoutEvaluations }, context);
  try {
    checkCheckpoint(checkpoint, path, prepared);
    const { plan, recipe } = prepared;
    const { networks, cursor, backend } = checkpoint;
    const replays = await inspectModel({
      ask: 'replays',
      run: plan.run,
      recipeFile: plan.recipeFile,
      backend,
      networks: networks.map(({ name, manifest, weights, state }) => ({
        name,
        manifest,
        weights,
        state,
      })),
      round: cursor.round,
      samples: await readBatch(prepared, cursor),
    });
    return recipe.phases.flatMap((phase, index) => {
      const { failure, weights } = replays[index]!;
      if (failure !== undefined) throw new LockstepError('compute-failed', failure);
      return updatedNetworks(phase).map((network) => ({
        phase: phase.name,
        network,
        norms: weights.flatMap((each) =>
          each.network === network ? (each.gradientNorm ?? []) : [],
        ),
      }));
    });
  } finally {
    await prepared.close();
  }
}

/** Returns what each phase reads of the batch at the cursor. */
async function readBatch({ dataset, plan }: PreparedRun, cursor: Cursor): Promise<Uint8Array[]> {
  const batches = dataset.batches(plan);
  const rows = [{ start: 0, end: plan.run.batchSize }];
  const samples: Uint8Array[] = [];
  for (const phase of plan.phases.keys()) {
    const position = { ...cursor, phase, repetition: 0 };
    await batches.until(position);
    // A copy, since the next batch may be read into the same memory.
    samples.push(
      new Uint8Array(batches.at(position)?.gather(rows, new Uint8Array(batches.bytes)) ?? []),
    );
  }
  return samples;
}
