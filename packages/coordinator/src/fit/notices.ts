/** The messages of `fit` to the script's user, in the terms of the script. */

const told = new Set<string>();

/** Warns of something once in the life of the process. */
export function warnOnce(sentence: string): void {
  if (!told.has(sentence)) console.warn(`Lockstep: ${sentence}`);
  told.add(sentence);
}

/** Rewords a sentence of a run, which speaks of a recipe and of flags that the script has not. */
export function inScriptTerms(sentence: string): string {
  const camelCase = (flag: string): string =>
    flag.replace(/-(.)/g, (_, next: string) => next.toUpperCase());
  return sentence
    .replace(/Recipe 'fit'(,? (network|phase|evaluation) '\w+')*/g, 'The model')
    .replace(/The recipe's (phase|evaluation) '\w+'/g, 'The model')
    .replace(/ (in|at) \S*recipe\.cjs(:\d+)*| \(\S*recipe\.cjs[^)]*\)/g, '')
    .replace(/[:;] declare (them|randomness) in the recipe's inputs/g, '')
    .replace(/(--[a-z-]+ \d+) (?=--)/g, '$1 with ')
    .replace(/--batch-size/g, 'batchSize')
    .replace(/--([a-z][a-z-]*)/g, (_, flag: string) => `lockstep.${camelCase(flag)}`)
    .replace('docs/reference/recipes.md', 'docs/guides/fit.md');
}
