/**
 * A backend as a run uses it. The coordinator decides (`--execution`, `--precision`), since all
 * workers must compute the same bits.
 */
import {
  backendsWhere,
  type BackendTraits,
  formerPrecision,
  LockstepError,
  type RunSettings,
} from '@lockstep/shared';
import type { Backend } from './backend.ts';

/**
 * Sets the backend to compute as the run demands. Throws 'backend-unavailable' if the run needs XLA
 * or bfloat16 and it has none.
 */
export function backendFor(
  {
    execution,
    precision = formerPrecision,
    arithmetic = 1,
  }: Pick<RunSettings, 'execution' | 'precision' | 'arithmetic'>,
  backend: Backend,
): Backend {
  if (backend.withPrecision === undefined && precision === 'bf16')
    return refuse(backend, '--precision bf16', 'hasBfloat16');
  const precise = backend.withPrecision?.(precision) ?? backend;
  if (execution === 'eager')
    return {
      ...precise,
      compile: (eager) => eager,
      replay: undefined,
      compileEvaluation: undefined,
      accelerator: undefined,
    };
  if (execution === 'graph') return precise;
  return precise.withXla?.(arithmetic) ?? refuse(backend, '--execution xla', 'hasXla');
}

function refuse({ name }: Backend, flag: string, trait: 'hasBfloat16' | 'hasXla'): never {
  const able = backendsWhere((traits: BackendTraits) => traits[trait]);
  throw new LockstepError(
    'backend-unavailable',
    `The run uses ${flag}, which the backend ${name} does not have: start this worker with --backend ${able}, or the run without ${flag}.`,
  );
}
