import { LockstepError } from '../program/errors.ts';

export function invalidRecipe(sentence: string, cause?: unknown): LockstepError {
  return new LockstepError('recipe-invalid', sentence, { cause });
}
