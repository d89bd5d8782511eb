import { commandFor } from '@lockstep/shared';

/** Says how a built-in recipe is changed: the user has to make a copy first. */
export function copyAdvice(name: string): string {
  return `To change the recipe, make a copy of it: '${commandFor('coordinator')} recipe ${name} > ${name}.ts' writes one, for --recipe ./${name}.ts.`;
}
