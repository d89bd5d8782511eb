/** The part of `coordinator inspect` that shows the weights of a checkpoint, and their gradients. */
import {
  elementCount,
  LockstepError,
  type Logger,
  type Parameter,
  silentLogger,
  squaredNorm,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { PlanContext } from '../../planning/plan.ts';
import { alignColumns } from '../../reporting/columns.ts';
import type { CheckpointNetwork } from '../../storage/checkpoint/header.ts';
import type { Latest } from '../../storage/checkpoint/read.ts';
import { computeGradients, type PhaseGradients } from './gradients.ts';

/** `context`: undefined if the run's data cannot be read. */
export async function printWeights(
  stored: Latest,
  options: Options,
  context: PlanContext | undefined,
  log: Logger,
): Promise<void> {
  const { cursor, networks, run } = stored.checkpoint;
  const title = `The L2 norms of the weights at step ${cursor.step}`;
  let gradients: PhaseGradients[] = [];
  if (run.privacy !== undefined || options.epsilon !== undefined)
    log.info(`${title}. A private run shows no gradients, since its epsilon does not cover them.`);
  else if (context === undefined)
    log.info(`${title}. Their gradients need the run's data: if it has moved, give --data.`);
  else {
    log.info(`${title}, and of their gradients for the next batch, before clipping.`);
    try {
      // What there is to say of the data was said.
      gradients = await computeGradients(stored, options, { ...context, log: silentLogger });
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      log.warn(`Warning: The gradients cannot be computed. ${error.message}`);
    }
  }
  for (const network of networks) {
    const own = gradients.filter((each) => each.network === network.name);
    const remark = gradients.length > 0 && own.length === 0 ? ', which no phase updates' : '';
    log.info(`\nNetwork '${network.name}'${remark}:`);
    for (const line of tableOf(network, own)) log.info(`    ${line}`);
  }
}

/** A row for each trainable or frozen weight, and a column of gradients for each phase. */
function tableOf(
  { manifest, weights, state }: CheckpointNetwork,
  gradients: readonly PhaseGradients[],
): string[] {
  const frozen = manifest.state?.parameters.filter((each) => each.frozen) ?? [];
  const titles = gradients.map(({ phase }) =>
    gradients.length === 1 ? 'GRADIENT' : `GRADIENT (${phase})`,
  );
  const rows = [
    ['WEIGHT', 'SHAPE', 'NORM', ...titles, ''],
    ...manifest.parameters.map((parameter, index) => [
      ...describe(parameter, weights),
      ...gradients.map(({ norms }) => formatNorm(norms[index]!)),
      '',
    ]),
    ...frozen.map((parameter) => [
      ...describe(parameter, state!),
      ...titles.map(() => ''),
      'frozen',
    ]),
  ];
  return alignColumns(rows, [2, ...titles.map((_, index) => 3 + index)]);
}

function describe({ name, shape, offset }: Parameter, flat: Float32Array): string[] {
  const values = flat.subarray(offset, offset + elementCount(shape));
  return [name, `[${shape.join(', ')}]`, formatNorm(Math.sqrt(squaredNorm(values)))];
}

function formatNorm(norm: number): string {
  if (norm === 0) return '0';
  return norm < 0.001 ? norm.toExponential(2) : norm.toPrecision(3);
}
