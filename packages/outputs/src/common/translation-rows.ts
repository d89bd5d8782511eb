import type { DataPlan } from '@lockstep/data/core';
import { translationsOf } from '@lockstep/shared';
import type { RunDescription } from './trained-model.ts';

/** The name of each row of a run's previews. Undefined if it translates no images. */
export function translationRowNames({
  recipe,
  dataRequest,
}: Pick<RunDescription, 'recipe' | 'dataRequest'>): string[] | undefined {
  const { found } = dataRequest as Partial<DataPlan>;
  const hasTargets = found?.kind !== 'pairs' || (found.test ?? found.train).isPaired;
  const rows = translationsOf(recipe).flatMap(({ input, target }) => [
    `input ${input.name}`,
    `output ${target.name}`,
    ...(hasTargets ? [`target ${target.name}`] : []),
  ]);
  return rows.length === 0 || recipe.generate !== undefined ? undefined : rows;
}
