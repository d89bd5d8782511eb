/** The rules of `needs.ts`. */
import { z } from 'zod';
import { invalidRecipe } from './invalid-recipe.ts';
import type { Needs } from './needs.ts';
import type { RecipeFunction } from './define-recipe.ts';

/** Checks the needs that a recipe function declares. Throws `recipe-invalid`. */
export function checkNeeds(
  { needs, settings = {} }: Partial<RecipeFunction>,
  subject: string,
): Needs | undefined {
  const setting = (type: string) =>
    z
      .string()
      .refine(
        (name) => typeof settings[name] === type,
        `no setting of the type ${type} has this name`,
      );
  const method = z.custom((value) => typeof value === 'function', 'it must be a function');
  const someSettings = z
    .record(z.string(), z.unknown())
    .refine(
      (values) =>
        Object.entries(values).every(([name, value]) => typeof value === typeof settings[name]),
      'each must have the name and the type of a setting',
    );
  const schema = z.strictObject({
    halfPrecision: z.boolean(),
    settingsOnGpu: someSettings,
    settingsIfPrivate: someSettings,
    formerSettings: someSettings,
    classes: z.boolean(),
    optionalClasses: z.union([z.boolean(), setting('boolean')]),
    statistics: z.boolean(),
    target: z.union([z.boolean(), setting('string')]),
    columns: z.union([z.boolean(), z.literal('counts')]),
    quantiles: setting('number'),
    medium: z.string(),
    largestSide: z.union([z.int().min(8), setting('number')]),
    imagePairs: z.enum(['paired', 'unpaired']),
    cropSize: z.union([z.int().min(8), setting('number')]),
    packedRows: method,
    untrainedTokens: setting('string'),
    memory: z.strictObject({
      bytes: method,
      summary: method.optional(),
      recompute: setting('string').optional(),
      savings: method.optional(),
    }),
  });
  const [issue] = schema.partial().optional().safeParse(needs).error?.issues ?? [];
  if (issue === undefined) return needs;
  const known = Object.keys(schema.shape).join(', ');
  throw invalidRecipe(
    `${subject}, ${['needs', ...issue.path].join('.')}: ${issue.message}. A recipe may need ${known} (docs/reference/recipes.md).`,
  );
}
