/** The messages of `fit` to the script's user, in the terms of the script. */
import { withPlacesInScript } from '@lockstep/models/core';
import { LockstepError, type OptionSyntax } from '@lockstep/shared';

const told = new Set<string>();

/** Warns of something once in the life of the process. */
export function warnOnce(sentence: string): void {
  if (!told.has(sentence)) console.warn(`Lockstep: ${sentence}`);
  told.add(sentence);
}

const nameInScript = (name: string): string => (name === 'batchSize' ? name : `lockstep.${name}`);

/** How a script writes options: `batchSize` as an argument of `fit`, the others in `lockstep`. */
export const scriptSyntax: OptionSyntax = {
  name: nameInScript,
  values({ batchSize, ...others }) {
    const listed = Object.entries(others).map(
      ([name, value]) => `${name}: ${typeof value === 'string' ? `'${value}'` : value}`,
    );
    return [
      ...(batchSize === undefined ? [] : [`batchSize: ${batchSize}`]),
      ...(listed.length === 0 ? [] : [`lockstep: { ${listed.join(', ')} }`]),
    ].join(' with ');
  },
};

/** Rewords an error of a pool for a script. */
export function rewordForScript(error: unknown): unknown {
  if (!(error instanceof LockstepError)) return error;
  // A script knows neither the pool's count of steps, nor phases.
  const sentence = error.structured
    .print(scriptSyntax)
    .replace(/^(The (?:loss|gradient)) of step \d+, phase \S+/, '$1');
  return new LockstepError(error.code, withPlacesInScript(sentence), { cause: error });
}
