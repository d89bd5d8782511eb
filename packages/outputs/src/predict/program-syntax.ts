/** A program gives options in an object, so its errors name no flags. */
import { inspect } from 'node:util';
import { LockstepError, type OptionSyntax } from '@lockstep/shared';

export const programSyntax: OptionSyntax = {
  name: (option) => `'${option}'`,
  values: (options) => inspect(options, { breakLength: Infinity }),
};

/** Throws an error again, with the options that it names as a program writes them. */
export function throwToProgram(error: unknown): never {
  if (!(error instanceof LockstepError)) throw error;
  throw new LockstepError(error.code, error.structured.print(programSyntax), { cause: error });
}
