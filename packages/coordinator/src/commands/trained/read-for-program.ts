import type { StoredRun } from '@lockstep/outputs';
import { programSyntax, throwToProgram } from '@lockstep/outputs/predict';
import { LockstepError, silentLogger, type Tf } from '@lockstep/shared';
import { readStoredModel } from './stored-run.ts';

interface LoadOptions {
  readonly step?: number;
  readonly recipe?: string;
  readonly base?: string | readonly string[];
  readonly ignoresData?: boolean;
}

/** Reads a model for `loadGenerator` or `loadPredictor`: nothing is logged, and errors name no flags. */
export async function readForProgram(
  tf: Tf,
  runDir: string,
  { step, recipe, base, ignoresData = false }: LoadOptions,
): Promise<StoredRun> {
  if (typeof (tf as Partial<Tf> | undefined)?.tidy !== 'function')
    throw new LockstepError(
      'usage',
      "The first argument must be TensorFlow.js, and the second the run's directory: (await loadTensorFlow(), 'runs/mine').",
    );
  const places = typeof base === 'string' ? [base] : base;
  const request = { runDir, step, recipe, base: places, ignoresData, syntax: programSyntax };
  return readStoredModel(request, silentLogger).catch(throwToProgram);
}
