/** Lists the values of a plan with their origins. It decides nothing. Pure. */
import { canScoreQuality, type Recipe } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { namesSet } from '../../options/settings.ts';
import { inheritedTopic } from '../fine-tuning/earlier-run.ts';
import {
  derived,
  type PlanValue,
  type PlanValues,
  type Provenance,
  settingKey,
} from '../plan-values.ts';
import type {
  ConfiguredModel,
  ExplainedSchedule,
  NumericsPlan,
  PlanContext,
  TrainingData,
} from '../plan.ts';

/** A name, its value if the run has one, and its origin unless an option gives it. */
type Row = readonly [string, PlanValue['value'] | undefined, Provenance];

const byDefault: Provenance = { origin: 'default' };

export function explainPlan(
  flags: Options,
  model: ConfiguredModel,
  { dataset, batch }: TrainingData,
  { schedule, epochs, origins, precision, run }: ExplainedSchedule & NumericsPlan,
  { given = {}, stored, source }: PlanContext,
): PlanValues {
  const { recipe, description } = model;
  const { evaluates, evaluateEvery, qualityImages } = schedule;
  const byData = derived(source === undefined ? ['data'] : ['data', 'initFrom']);
  const onCuda = run.precisionOnCuda && {
    reason: `${run.precisionOnCuda} if workers have the backend cuda`,
  };
  const rows: Row[] = [
    [
      'recipe',
      model.file ?? recipe.name,
      (flags.data ?? source) === undefined ? byDefault : byData,
    ],
    ...explainSettings(model),
    ['initFrom', flags.initFrom, byDefault],
    ['data', flags.data ?? 'MNIST', byDefault],
    [
      'validation',
      recipe.earlyStopping && (schedule.validation?.share ?? 0),
      derived(['data', 'steps', 'epochs']),
    ],
    [
      'samples',
      dataset.expectedCount ?? dataset.count,
      derived(recipe.earlyStopping ? ['data', 'validation'] : ['data']),
    ],
    ['pictureSize', description.resolvedFlags.pictureSize, byData],
    ['target', model.given?.target?.field, byData],
    ['batchSize', batch.batchSize, batch.origins.batchSize],
    ['shards', batch.shardCount, batch.origins.shards],
    ['epochs', epochs, origins.epochs],
    ['steps', schedule.totalSteps, origins.steps],
    ['learningRate', batch.learningRate ?? describeRates(recipe), batch.origins.learningRate],
    ['qualityImages', canScoreQuality(recipe) ? qualityImages : undefined, origins.qualityImages],
    [
      'evaluateEvery',
      evaluates ? evaluateEvery || schedule.totalSteps : 'never',
      origins.evaluateEvery,
    ],
    [
      'precision',
      precision,
      precision === 'half' ? { origin: 'recipe on GPUs' } : { ...byDefault, ...onCuda },
    ],
    ['seed', flags.seed, byDefault],
  ];
  const values: Record<string, PlanValue> = {};
  for (const [name, value, provenance] of rows) {
    if (value === undefined) continue;
    // A resumed run reads every value from its config.json, which knows where it first came from.
    const before = stored?.plan?.[name];
    values[name] = before?.value === value ? before : { value, ...(given[name] ?? provenance) };
  }
  return values;
}

function explainSettings({ given, needs, description }: ConfiguredModel): Row[] {
  const inherited = description.decisions.find(({ topic }) => topic === inheritedTopic)?.value;
  const explain = (name: string): Provenance => {
    if (Array.isArray(inherited) && inherited.includes(name)) return { origin: 'earlier run' };
    // Whatever else is among these was given as an option.
    if (namesSet(description.resolvedFlags).includes(name)) return { origin: 'recipe on GPUs' };
    if (name === needs.memory?.recompute)
      return derived(['batchSize', 'shards'], 'as memory allows');
    if (name === needs.untrainedTokens) return derived(['initFrom']);
    return name === needs.target ? derived(['target']) : { origin: 'recipe' };
  };
  return Object.entries(given?.settings ?? {}).map(([name, value]) => [
    settingKey(name),
    value,
    explain(name),
  ]);
}

/** The learning rate of a recipe's networks, or a list if they differ. */
function describeRates({ optimizers }: Recipe): number | string {
  const rates = Object.entries(optimizers).map(
    ([name, { learningRate }]) => [name, learningRate] as const,
  );
  const [, first] = rates[0]!;
  return rates.every(([, rate]) => rate === first)
    ? first
    : rates.map((pair) => pair.join(' ')).join(', ');
}
