/** The values of a plan that people read, each with its origin. Pure. */
import { z } from 'zod';

const origins = [
  'typed',
  'file',
  'earlier run',
  'default',
  'recipe',
  'recipe on GPUs',
  'derived',
] as const;

const planValueSchema = z.object({
  value: z.union([z.string(), z.number(), z.boolean()]),
  origin: z.enum(origins),
  /** The names of the other values from which it is derived. It changes with no others. */
  from: z.array(z.string()).readonly().optional(),
  /** How it came about, or what it means, in a phrase. */
  reason: z.string().optional(),
});
export type PlanValue = Readonly<z.infer<typeof planValueSchema>>;
/** Where a value of the plan comes from. */
export type Provenance = Omit<PlanValue, 'value'>;

/** By the name of the option, or `set.NAME` for a setting of the recipe. */
export type PlanValues = Readonly<Record<string, PlanValue>>;
export const planValuesSchema = z.record(z.string(), planValueSchema);

export const settingKey = (name: string): string => `set.${name}`;

export const derived = (from: readonly string[], reason?: string): Provenance => ({
  origin: 'derived',
  from,
  reason,
});

const labels: Readonly<Record<string, string>> = {
  initFrom: 'initial weights',
  pictureSize: 'image size',
  validation: 'validation split',
  batchSize: 'batch size',
  learningRate: 'learning rate',
  qualityImages: 'scored images',
  evaluateEvery: 'evaluation interval',
};

/** The name of a value in a sentence: 'batch size', or 'setting width'. */
export const labelOf = (name: string): string =>
  labels[name] ?? name.replace(settingKey(''), 'setting ');

/** Says where a value comes from: 'typed', or 'from epochs and batch size'. */
export function describeOrigin({ origin, from = [] }: Provenance): string {
  return origin === 'derived' ? `from ${listed(from.map(labelOf))}` : origin;
}

export function listed(words: readonly string[]): string {
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;
}
