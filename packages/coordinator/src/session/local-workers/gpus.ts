import {
  DriverError,
  type Gpu,
  type Logger,
  type UserMessage,
  msg,
  option,
  runsOn,
  visibleGpus,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { whyNot } from './backend-check.ts';

const levels = { missing: 'debug', broken: 'warn', slow: 'warn' } as const;

/**
 * The GPUs for spawned workers, one each. For `auto`: none, and a warning says why, unless cuda
 * works and there are enough for all.
 */
export async function gpusForWorkers(
  { backend, workers }: Pick<Options, 'backend' | 'workers'>,
  environment: NodeJS.ProcessEnv,
  log: Logger,
  check: (backend: 'cuda', environment: NodeJS.ProcessEnv) => Promise<string | undefined> = whyNot,
): Promise<readonly Gpu[]> {
  if (backend !== 'auto')
    return runsOn(backend, 'nvidia-gpu') ? visibleGpus(environment, { log }) : [];
  const gpus = await gpusIfListed(environment, log);
  if (gpus.length === 0) return [];
  const reasons = [tooFew(gpus.length, workers), await check('cuda', environment)].filter(
    (reason) => reason !== undefined,
  );
  if (reasons.length === 0) return gpus;
  log.warn(reasons.reduce((all, reason) => msg`${all} ${reason}`, 'Workers run on the CPU:'));
  return [];
}

/**
 * The largest group of GPUs with the same name: others would compute other bits, and their workers
 * would be refused.
 */
export function gpusOfOneModel(gpus: readonly Gpu[], log: Logger): readonly Gpu[] {
  const models = [...new Set(gpus.map(({ name }) => name))].map((model) =>
    gpus.filter(({ name }) => name === model),
  );
  const [largest = []] = models.toSorted((a, b) => b.length - a.length);
  if (largest.length < gpus.length)
    log.info(
      `Only the GPUs named ${largest[0]!.name} are used: other models compute other bits (--allow-mixed-numerics uses all).`,
    );
  return largest;
}

async function gpusIfListed(environment: NodeJS.ProcessEnv, log: Logger): Promise<readonly Gpu[]> {
  try {
    return await visibleGpus(environment, { log });
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    log[levels[error.fault]](msg`Workers run on the CPU: ${error.structured}`);
    return [];
  }
}

function tooFew(gpus: number, workers: number | undefined): UserMessage | undefined {
  if (workers === undefined || gpus >= workers) return undefined;
  const [there, them] = gpus === 1 ? ['is 1 GPU', 'it'] : [`are ${gpus} GPUs`, 'them'];
  return msg`there ${there} for ${workers} workers (${option({ workers: gpus })} would use ${them}).`;
}
