/**
 * Checks a recipe. Unknown fields are refused, since a misspelt one (`repeats` for `repeat`) would
 * silently change the training.
 */
import { z } from 'zod';
import { judgedMetric } from './metric-order.ts';
import { validationName } from './recipe.ts';
import { fewestQualityImages, mostQualityImages } from './quality.ts';
import { LockstepError } from '../program/errors.ts';
import { maximumBases } from './base.ts';
import { mostWords } from './captions.ts';
import { maximumStandardized, imageInput, realName, sampleInput } from './data-inputs.ts';
import { findScale, isImageSpec } from './image-translation.ts';
import { optimizer } from './optimizers.ts';
import { findMostFrequent, groupByBatch, runsInEveryStep } from './phase-steps.ts';
import { type RecipeArguments, type Recipe, stepName, textGenerator } from './recipe.ts';
import { completeRecipe, type ShortRecipe } from './short-recipe.ts';

/** Names in a recipe, which become directories, metric labels and JSON keys. */
const name = z
  .string()
  .regex(
    /^[A-Za-z][A-Za-z0-9_-]{0,63}$/,
    'must be 1 to 64 letters, digits, _ or -, starting with a letter',
  );
const whole = (minimum: number, maximum: number): z.ZodInt => z.int().min(minimum).max(maximum);
const shape = z
  .array(whole(1, 2 ** 20))
  .min(1)
  .max(6);
const method = z.custom<unknown>((value) => typeof value === 'function', 'must be a function');

const maximumInputs = 16;
/** The most fields of data that a recipe can read. A table has a field for each column. */
export const maximumFields = 256;
export const maximumNetworks = 32;

function record<T extends z.ZodType>(
  value: T,
  minimum: number,
  maximum: number,
  what: string,
): z.ZodRecord<typeof name, T> {
  const isWithin = (count: number): boolean => count >= minimum && count <= maximum;
  return z
    .record(name, value)
    .refine(
      (all) => isWithin(Object.keys(all).length),
      `must name ${minimum} to ${maximum} ${what}`,
    );
}

const phase = z.strictObject({
  name,
  updates: z.custom<string | string[]>(
    (value) =>
      typeof value === 'string' ||
      (Array.isArray(value) && value.length > 0 && value.every((each) => typeof each === 'string')),
    'must be the name of a network, or a list of names',
  ),
  repeat: whole(1, 1000).optional(),
  every: whole(1, 1e9).optional(),
  from: whole(0, 1e9).optional(),
  sameBatch: z.boolean().optional(),
  isPerShard: z.boolean().optional(),
  inputs: z.array(z.string()).max(maximumInputs + maximumFields + 2),
  loss: method,
});

const evaluation = z.strictObject({
  name,
  split: z.enum(['train', 'test']).optional(),
  inputs: z.array(z.string()).max(maximumInputs + maximumFields + 1),
  metrics: method,
  weight: method.optional(),
  summarize: method.optional(),
  ranking: method.optional(),
});

const describe = z.strictObject({
  input: z.string(),
  features: whole(1, 2 ** 16),
  classes: whole(2, 2 ** 16),
  outputs: method,
});
const predict = z.strictObject({
  target: z.string(),
  inputs: z.array(z.string()).min(1).max(maximumFields),
  output: method,
  reverse: method.optional(),
});
const decode = z
  .strictObject({ isChat: z.boolean(), cacheShapes: method, step: method })
  .optional();
const text = z.strictObject({
  continues: z.string(),
  context: whole(1, 2 ** 16),
  stride: whole(1, 2 ** 16).optional(),
  logits: method,
  decode,
});
const range = z
  .tuple([z.number(), z.number()])
  .refine(([low, high]) => low !== high, 'must be two different numbers');
const share = z.number().min(0).max(1).optional();
const augment = z
  .strictObject({
    flip: z.boolean().optional(),
    shift: share,
    zoom: share,
    colour: share,
    isIndependent: z.boolean().optional(),
  })
  .optional();
/** The mean or the deviation of a field: one number, or one for each element of a sample. */
const stats = z.union([z.number(), z.array(z.number()).max(maximumStandardized)]);

const field = z
  .strictObject({
    shape: z.array(shape.element).max(6),
    range: range.optional(),
    augment,
    dtype: z.enum(['int32', 'float32']).optional(),
    classes: whole(1, 2 ** 31).optional(),
    names: z.array(z.string().max(256)).optional(),
    values: z.array(z.union([z.int(), z.string()])).optional(),
    counts: z.array(z.int().min(0)).optional(),
    examples: z
      .array(z.array(z.int().min(0)).max(mostWords))
      .max(16)
      .optional(),
    missing: z.union([z.number(), z.literal('mean')]).optional(),
    standardize: z.boolean().optional(),
    mean: stats.optional(),
    deviation: stats.optional(),
    unvaried: z
      .strictObject({
        elements: z.array(z.int().min(0)).max(maximumStandardized).optional(),
        day: z.int().optional(),
        hour: z.number().optional(),
        onlyClass: z.int().min(0).optional(),
        absentClasses: z.array(z.int().min(0)).optional(),
      })
      .optional(),
    quantiles: z.array(z.array(z.number())).max(maximumStandardized).optional(),
    medium: z.looseObject({ kind: name }).optional(),
  })
  .refine(
    ({ range, dtype }) => (range === undefined) !== (dtype === undefined),
    'must have a range (for bytes) or a dtype (for numbers)',
  )
  .refine(
    ({ dtype, classes }) => classes === undefined || dtype === 'int32',
    'has classes, which only dtype int32 can have',
  )
  .refine(
    ({ augment, range, shape }) =>
      augment === undefined || (range !== undefined && shape.length === 3),
    'has augment, which only images of shape [height, width, channels] with a range can have',
  )
  .refine(
    ({ names, classes }) => names === undefined || names.length === classes,
    'must have as many names as classes',
  )
  .refine(
    ({ standardize, dtype, mean, deviation }) =>
      standardize !== true ||
      (dtype === 'float32' && mean !== undefined && deviation !== undefined),
    'has standardize, which needs the mean and the deviation of the data: make the recipe a function, ({ data }) => ({ ... }), and the field { ...data.NAME, standardize: true }',
  )
  .refine(
    ({ missing, mean }) => missing !== 'mean' || mean !== undefined,
    "has missing: 'mean', which needs the mean of the data: make the recipe a function, ({ data }) => ({ ... }), and the field { ...data.NAME, missing: 'mean' }",
  );

const numberFormat = z.object({
  digits: whole(0, 20).exactOptional(),
  decimals: whole(0, 20).exactOptional(),
  date: z.enum(['day', 'hour', 'minute', 'time', 'seconds']).exactOptional(),
});

/** The schema of what a recipe function gets, as messages and runs store it. */
export const argumentsSchema = z
  .object({
    data: z.record(name, field),
    real: field.exactOptional(),
    samples: z.int().min(0),
    target: z
      .object({
        field: name,
        column: z.string(),
        classCounts: z.array(z.int().min(0)).exactOptional(),
        least: z.number().exactOptional(),
        lastValueField: name.exactOptional(),
      })
      .exactOptional(),
    statistics: z
      .object({ meanPixel: z.number(), classCounts: z.array(z.int().min(0)).exactOptional() })
      .exactOptional(),
    hasTestPairs: z.boolean().exactOptional(),
    epsilon: z.number().positive().exactOptional(),
    columns: z
      .array(
        z.object({
          name: z.string(),
          field: name,
          hasMissing: z.boolean(),
          numbers: z
            .object({
              low: z.number(),
              high: z.number(),
              areWhole: z.boolean(),
              hasZeros: z.boolean(),
            })
            .exactOptional(),
          counts: z.array(z.int().min(1)).exactOptional(),
          ranges: z
            .object({ lows: z.array(z.number()), highs: z.array(z.number()), decimals: z.int() })
            .exactOptional(),
          calendar: z
            .object({
              weekdays: z.array(z.int()).length(7),
              hours: z.array(z.int()).length(24).exactOptional(),
            })
            .exactOptional(),
          format: numberFormat.exactOptional(),
        }),
      )
      .exactOptional(),
    settings: z.record(
      z.string().max(128),
      z.union([z.number(), z.string().max(4096), z.boolean()]),
    ),
    base: z
      .object({
        config: z.record(z.string(), z.unknown()),
        quantizedBytes: z.int().min(0).exactOptional(),
      })
      .exactOptional(),
  })
  .transform((value) => value as unknown as RecipeArguments);

const fields = z.strictObject({
  name,
  batchSize: whole(1, 2 ** 20),
  epochs: z.number().positive().max(1e6),
  topology: z.literal('star').optional(),
  isFromScript: z.literal(true).optional(),
  infers: z.enum(['outputs', 'metrics']).optional(),
  isPure: z.literal(true).optional(),
  normalizesAsModelFit: z.literal(true).optional(),
  onGpu: z
    .strictObject({
      batchSize: whole(1, 2 ** 20),
      shards: whole(1, 4096).optional(),
      mostShards: whole(1, 4096).optional(),
      epochs: z.number().positive().optional(),
      learningRate: z.number().min(1e-12).max(1).optional(),
    })
    .optional(),
  data: record(field, 0, maximumFields, 'fields').optional(),
  real: z.strictObject({ shape, range, augment }).optional(),
  inputs: record(
    z.strictObject({
      shape: z.array(shape.element).max(6),
      distribution: z.enum(['normal', 'uniform']),
    }),
    0,
    maximumInputs,
    'inputs',
  ),
  networks: record(method, 1, maximumNetworks, 'networks'),
  bases: record(
    z.strictObject({
      from: z.string().min(1).max(4096).optional(),
      rename: method.optional(),
      bits: method.optional(),
      convert: method.optional(),
      onlyInTraining: z.boolean().optional(),
      needsTrainedTokens: z.boolean().optional(),
    }),
    1,
    maximumBases,
    'bases',
  ).optional(),
  phases: z.array(phase).min(1).max(32),
  optimizers: z.record(name, optimizer),
  evaluations: z.array(evaluation).max(16).optional(),
  earlyStopping: z
    .strictObject({
      share: z.number().min(0).max(0.9),
      metric: z.string().refine((value) => {
        const judged = judgedMetric(value);
        return judged !== undefined && judged.evaluation === undefined;
      }, 'must be a metric whose name says what is better, such as loss, or end with :min or :max'),
      everySteps: whole(1, 1e9),
      patienceSteps: whole(1, 1e9),
    })
    .optional(),
  edit: method.optional(),
  spectralNormalization: z.array(name).max(maximumNetworks).optional(),
  generate: method.optional(),
  styles: z
    .strictObject({
      inputs: z.array(z.string()).min(1).max(maximumInputs),
      map: method,
      synthesize: method,
    })
    .optional(),
  featureNames: z.array(z.string()).optional(),
  warnsOfCopies: z.boolean().optional(),
  qualityImages: z.int().min(fewestQualityImages).max(mostQualityImages).optional(),
  describe: describe.optional(),
  predict: predict.optional(),
  conditionedOn: z.string().optional(),
  isClassOptional: z.boolean().optional(),
  classSelector: z
    .strictObject({
      input: z.string(),
      intervals: z.array(z.strictObject({ start: z.number(), median: z.number() })),
    })
    .optional(),
  columns: z
    .array(
      z.strictObject({
        name: z.string(),
        names: z.array(z.string()).optional(),
        format: numberFormat.optional(),
      }),
    )
    .min(1)
    .optional(),
  gridRows: whole(1, 64).optional(),
});
const textFields = fields.extend({ generate: text });
type Fields = z.infer<typeof fields> | z.infer<typeof textFields>;

/**
 * Returns a recipe with its defaults. Throws `recipe-invalid` if the value is none, with a sentence
 * that begins with `subject`, such as "Recipe 'gan'".
 */
export function checkRecipe(written: unknown, subject: string): Recipe {
  const value: unknown = completeRecipe(written as ShortRecipe);
  const fail = (field: string, problem: string): never => {
    throw new LockstepError(
      'recipe-invalid',
      `${subject}: ${field === '' ? 'the default export' : field} ${problem}.`,
    );
  };
  const generate = (value as Partial<Recipe> | null | undefined)?.generate;
  const parsed = (typeof generate === 'object' ? textFields : fields).safeParse(value);
  if (!parsed.success) {
    const issue = parsed.error.issues[0]!;
    const found = issue.path.reduce<unknown>(
      (inside, key) => (inside as Record<PropertyKey, unknown> | null | undefined)?.[key],
      value,
    );
    return fail(z.core.toDotPath(issue.path), problemOf(issue, found));
  }
  checkNames(parsed.data, fail);
  checkImageFields(parsed.data, fail);
  checkPhaseSteps(value as Recipe, sampleNames(parsed.data), fail);
  return value as Recipe;
}

/**
 * Throws if a recipe refers to a network, an input or a field that it does not have, or uses a name
 * twice, or a reserved one.
 */
function checkNames(recipe: Fields, fail: Fail): void {
  checkDeclaredNames(recipe, fail);
  checkSampling(recipe, fail);
  checkOptimizers(recipe, fail);
  for (const network of recipe.spectralNormalization ?? [])
    checkList('spectralNormalization', network, 'network', Object.keys(recipe.networks), fail);
  checkReadInputs(recipe, fail);
  const { phases, evaluations = [] } = recipe;
  if (recipe.earlyStopping !== undefined) {
    if (evaluations.length === 0 || recipe.generate !== undefined)
      fail('earlyStopping', 'needs a recipe with an evaluation, and without generate');
    if (evaluations.some(({ name }) => name === validationName))
      fail('earlyStopping', `adds the evaluation '${validationName}': give yours another name`);
  }
  for (const [field, named] of Object.entries({ phases, evaluations }))
    named.forEach(({ name }, index) => {
      if (named.findIndex((other) => other.name === name) !== index)
        fail(`${field}[${index}].name`, `'${name}' is used twice`);
    });
}

type Fail = (field: string, problem: string) => never;

/** Returns the names of the inputs that hold samples of the data. */
function sampleNames({ real, data = {} }: Fields): string[] {
  return [...(real === undefined ? [] : [realName]), ...Object.keys(data)];
}

/** Throws if a field, an input or a base has a name that is reserved or taken. */
function checkDeclaredNames(recipe: Fields, fail: Fail): void {
  const { data = {} } = recipe;
  const networks = Object.keys(recipe.networks);
  const inputs = Object.keys(recipe.inputs);
  const reserved = [realName, stepName, 'tf', 'networks'];
  for (const [field, names] of Object.entries({ data: Object.keys(data), inputs }))
    for (const name of names)
      if (reserved.includes(name))
        fail(
          `${field}.${name}`,
          `has a reserved name (${reserved.join(', ')}): choose another name`,
        );
  for (const name of inputs)
    if (Object.hasOwn(data, name)) fail(`data.${name}`, 'has the same name as one of the inputs');
  for (const name of Object.keys(recipe.bases ?? {}))
    if (networks.includes(name)) fail(`bases.${name}`, 'has the same name as a network');
}

/** Throws unless `generate`, `describe` and `conditionedOn` have the fields that they need. */
function checkSampling(recipe: Fields, fail: Fail): void {
  const { data = {}, describe, conditionedOn } = recipe;
  const samples = sampleNames(recipe);
  const written = textGenerator(recipe as unknown as Recipe);
  if (written !== undefined && data[written.continues]?.classes === undefined)
    fail(
      'generate.continues',
      `must name a field of tokens: '${written.continues}' must be a field of data with dtype int32 and classes`,
    );
  if (
    recipe.generate !== undefined &&
    written === undefined &&
    sampleInput(recipe as unknown as Recipe) === undefined
  )
    fail(
      'generate',
      'needs the shape of a sample: declare real, or a field of data with a range or the dtype float32',
    );
  if (
    describe !== undefined &&
    !samples.some(
      (name) => name === describe.input && (name === realName || data[name]!.range !== undefined),
    )
  )
    fail(
      'describe.input',
      `must name a field of images: '${describe.input}' must be a field of data with a range, or 'real'`,
    );
  if (conditionedOn !== undefined) {
    const field = data[conditionedOn];
    const isClass = field?.classes !== undefined && field.shape.length === 0;
    const isCaption = field?.names !== undefined && field.shape.length === 1;
    const wanted =
      'must be a field of data with shape [] and classes, or the field of captions that the recipe is given';
    if (!isClass && !isCaption)
      fail(
        'conditionedOn',
        `must name a field of classes or captions: '${conditionedOn}' ${wanted}`,
      );
  }
  const { classSelector, inputs } = recipe;
  if (classSelector === undefined) return;
  if (!Object.hasOwn(inputs, classSelector.input))
    fail(
      'classSelector.input',
      `must name a random input of the recipe, not '${classSelector.input}'`,
    );
  if (classSelector.intervals.length !== data[conditionedOn ?? '']?.classes)
    fail('classSelector.intervals', 'must have an interval for each class of conditionedOn');
}

/** Throws unless networks and optimizers belong together, one to one. */
function checkOptimizers(recipe: Fields, fail: Fail): void {
  const { optimizers } = recipe;
  const networks = Object.keys(recipe.networks);
  for (const network of networks)
    if (!Object.hasOwn(optimizers, network))
      fail(`optimizers.${network}`, 'is missing: every network needs an optimizer');
  for (const [network, { average }] of Object.entries(optimizers)) {
    if (!networks.includes(network))
      fail(`optimizers.${network}`, `belongs to no network (networks are ${networks.join(', ')})`);
    if (average !== undefined && networks.includes(`${network}-average`))
      fail(
        `optimizers.${network}.average`,
        `is exported as '${network}-average', the name of another network`,
      );
  }
}

/** Throws unless phases, evaluations and `predict` name networks and inputs that exist. */
function checkReadInputs(recipe: Fields, fail: Fail): void {
  const { phases, evaluations = [] } = recipe;
  const networks = Object.keys(recipe.networks);
  const inputs = Object.keys(recipe.inputs);
  const samples = sampleNames(recipe);
  phases.forEach(({ updates, inputs: read }, index) => {
    checkList(`phases[${index}].updates`, updates, 'network', networks, fail);
    if (read.every((input) => input === stepName))
      fail(
        `phases[${index}].inputs`,
        'must name at least one input with samples, since the loss is a mean over samples',
      );
    checkList(`phases[${index}].inputs`, read, 'input', [...samples, stepName, ...inputs], fail);
  });
  evaluations.forEach(({ inputs: read }, index) => {
    if (!read.some((input) => samples.includes(input)))
      fail(
        `evaluations[${index}].inputs`,
        "must name 'real' or a field of data: an evaluation iterates over the samples of a split",
      );
    checkList(`evaluations[${index}].inputs`, read, 'input', [...samples, ...inputs], fail);
  });
  if (recipe.predict !== undefined) {
    checkList('predict.inputs', recipe.predict.inputs, 'input', samples, fail);
    checkPredicted(recipe as unknown as Recipe, fail);
  }
}

/** Throws unless `predict` has a number, a class or an image as its target, and fitting inputs. */
function checkPredicted({ predict, data = {}, real }: Recipe, fail: Fail): void {
  const { target, inputs, reverse } = predict!;
  const spec = Object.hasOwn(data, target) ? data[target] : undefined;
  if (!isImageSpec(spec)) {
    if (spec === undefined || 'range' in spec || spec.shape.length > 0)
      fail(
        'predict.target',
        `must name a field with a number, a class or an image: '${target}' must be a field of data with shape [] and a dtype, or with a range and the shape [height, width, 1 or 3]`,
      );
    if (reverse !== undefined) fail('predict.reverse', 'is for a target that is an image');
    return;
  }
  const input = inputs[0] === realName ? real : data[inputs[0]!];
  if (inputs.length > 1 || !isImageSpec(input))
    return fail(
      'predict.inputs',
      'must name one field of images, of shape [height, width, 1 or 3], since the target is an image',
    );
  const scale = findScale(input.shape, spec.shape);
  if (scale === undefined || (reverse !== undefined && scale > 1))
    fail(
      'predict.target',
      `must have the height and width of the input${reverse === undefined ? ', or a whole multiple of them' : ''}: it has ${spec.shape.join(' x ')}, and the input ${input.shape.join(' x ')}`,
    );
}

/** Throws unless every step has a phase, and each `sameBatch` has a batch to share. */
function checkPhaseSteps(recipe: Recipe, samples: readonly string[], fail: Fail): void {
  const phases = recipe.phases.map((phase, index) => ({
    ...phase,
    index,
    readsData: phase.inputs.some((input) => samples.includes(input)),
  }));
  if (!phases.some(runsInEveryStep))
    fail(
      'phases',
      "must include a phase that runs in every step: remove 'every' and 'from' from one phase",
    );
  for (const { index, sameBatch, readsData } of phases) {
    if (sameBatch !== true) continue;
    const field = `phases[${index}].sameBatch`;
    if (!readsData)
      fail(
        field,
        'applies only to a phase that reads data, and this phase has no field of data among its inputs',
      );
    if (!phases.slice(0, index).some((earlier) => earlier.readsData))
      fail(
        field,
        'needs an earlier phase that reads data, whose batch it shares: set sameBatch on the later of the two phases',
      );
  }
  for (const group of groupByBatch(phases))
    if (findMostFrequent(group) === undefined)
      fail(
        `phases[${group.at(-1)!.index}].sameBatch`,
        `shares a batch among ${group.map((each) => `'${each.name}'`).join(', ')}, so one of them must run whenever another does: change 'every' or 'from', or remove 'sameBatch'`,
      );
}

/** Throws unless each network or input that a part of the recipe names is `known`, and named once. */
function checkList(
  field: string,
  names: string | readonly string[],
  kind: 'network' | 'input',
  known: readonly string[],
  fail: Fail,
): void {
  [names].flat().forEach((name, index) => {
    const path = typeof names === 'string' ? field : `${field}[${index}]`;
    if (!known.includes(name))
      fail(path, `names no ${kind}: '${name}' (${kind}s are ${known.join(', ')})`);
    if (names.indexOf(name) !== index) fail(path, `names '${name}' twice`);
  });
}

/** Throws if a recipe has fields that are for generators of images, and is none. */
function checkImageFields(recipe: Fields, fail: (field: string, problem: string) => never): void {
  for (const field of ['styles', 'warnsOfCopies', 'qualityImages', 'edit'] as const)
    if (
      recipe[field] &&
      (typeof recipe.generate !== 'function' ||
        imageInput(recipe as unknown as Recipe) === undefined)
    )
      fail(field, 'applies only to recipes that generate images');
  if (recipe.edit !== undefined && imageInput(recipe as unknown as Recipe)!.spec.shape.length !== 3)
    fail('edit', 'needs images of the shape [height, width, channels]');
  for (const input of recipe.styles?.inputs ?? [])
    if (!Object.hasOwn(recipe.inputs, input))
      fail('styles.inputs', `must name a random input of the recipe, not '${input}'`);
}

/**
 * Says what is wrong with a field of a recipe: the end of a sentence that begins with the field's
 * name.
 */
function problemOf(issue: z.core.$ZodIssue, found: unknown): string {
  if (issue.code === 'unrecognized_keys')
    return `has a field that recipes do not have: ${issue.keys.map((key) => `'${key}'`).join(', ')}`;
  if (issue.code === 'invalid_key')
    return `has a bad name: it ${issue.issues[0]?.message ?? 'is malformed'}`;
  if (issue.code === 'custom' || issue.code === 'invalid_format') return issue.message;
  if (found === undefined) return 'is missing';
  if (issue.code === 'invalid_type' && issue.expected === 'int')
    return `must be a whole number, not ${shown(found)}`;
  if (issue.code === 'too_small' && Array.isArray(found))
    return `must list at least ${issue.minimum}, and has ${found.length || 'none'}`;
  if (issue.code === 'too_big' && Array.isArray(found))
    return `must list at most ${issue.maximum}, and has ${found.length}`;
  return `cannot be ${shown(found)}: ${issue.message.replace(/^[^:.]*[:.] /, '').toLowerCase()}`;
}

function shown(value: unknown): string {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
    return `'${String(value).slice(0, 64)}'`;
  return `this ${Array.isArray(value) ? 'list' : value === null ? 'null' : typeof value}`;
}
