/**
 * Gives a recipe function the terms of the stage before, and says what was inherited and what could
 * not be.
 */
import type { RecipeArguments, Settings } from '@lockstep/shared';
import { type ClassOrder, classOrderTopic, type Decision } from '@lockstep/data/core';
import { type EarlierStage, inheritedTopic } from './earlier-run.ts';
import { inheritData } from './inherit-data.ts';

export interface InheritedArguments {
  readonly given: RecipeArguments;
  readonly classOrder?: ClassOrder | undefined;
  readonly decisions: readonly Decision[];
}

/**
 * Gives a recipe's arguments the terms of the earlier stage, and notes what was inherited.
 * `settings`, `differing`: as `inheritSettings` has found them.
 */
export function inherit(
  earlier: EarlierStage,
  own: RecipeArguments,
  { settings, differing }: { readonly settings: Settings; readonly differing: readonly string[] },
): InheritedArguments {
  const before = earlier.run?.about.given;
  const {
    given,
    classOrder = {},
    taken = [],
    warnings = [],
  } = before === undefined ? { given: own } : inheritData(before, own);
  const assigned = (values: Settings, names = Object.keys(values)): string =>
    names.map((name) => `${name}=${values[name]}`).join(' ');
  const parts = [
    ...(Object.keys(settings).length > 0 ? [`--set ${assigned(settings)}`] : []),
    ...taken,
  ];
  const others = `The weights were trained with other settings than the recipe's, ${assigned(given.settings, [...differing])}. To keep the earlier settings: --set ${assigned(earlier.settings, [...differing])}.`;
  const changes = [...warnings, ...(differing.length > 0 ? [others] : [])];
  const reordered = Object.keys(classOrder);
  const decisions: Decision[] = [
    {
      topic: inheritedTopic,
      summary: `Taken over with the weights of --init-from: ${parts.join('; ') || 'nothing else'}.`,
      isObvious: parts.length === 0,
      value: Object.keys(settings),
    },
    ...(changes.length > 0
      ? [{ topic: 'not inherited', summary: changes.join(' '), isWarning: true }]
      : []),
    ...(reordered.length > 0
      ? [
          {
            topic: classOrderTopic,
            summary: `The classes of ${reordered.join(', ')} are numbered as in the earlier run.`,
            isObvious: true,
          },
        ]
      : []),
  ];
  return { given, classOrder, decisions };
}
