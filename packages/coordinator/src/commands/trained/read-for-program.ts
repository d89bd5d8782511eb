import type { StoredRun } from '@lockstep/outputs';
import { programSyntax, throwToProgram } from '@lockstep/outputs/predict';
import { silentLogger } from '@lockstep/shared';
import { readStoredModel } from './stored-run.ts';

interface LoadOptions {
  readonly step?: number;
  readonly recipe?: string;
  readonly base?: string | readonly string[];
  readonly ignoresData?: boolean;
}

/** Reads a model for `loadGenerator` or `loadPredictor`: nothing is logged, and errors name no flags. */
export function readForProgram(
  runDir: string,
  { step, recipe, base, ignoresData = false }: LoadOptions,
): Promise<StoredRun> {
  const places = typeof base === 'string' ? [base] : base;
  const request = { runDir, step, recipe, base: places, ignoresData, syntax: programSyntax };
  return readStoredModel(request, silentLogger).catch(throwToProgram);
}
