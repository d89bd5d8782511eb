import { LockstepError } from '@lockstep/shared';

/** Throws `recipe-invalid`. `advice` says how the recipe would have to change. */
export function refuse(problem: string, advice: string): never {
  throw new LockstepError(
    'recipe-invalid',
    `The model cannot be exported to ONNX: ${problem}. ${advice}, or use --format tfjs.`,
  );
}
