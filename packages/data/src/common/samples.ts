/** Reads the samples of a batch, and checks beforehand that the data fits the recipe. */
import {
  type DataInput,
  dataInputs,
  elementCount,
  hasSamples,
  listClasses,
  type NumberSpec,
  realName,
  type Recipe,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import { type Dataset, type Field, idsInPortions, withVariant } from './dataset.ts';
import { textField } from './data-kind.ts';
import { labelsTopic } from './label-values.ts';
import {
  isBlackAndWhite,
  isConverted,
  isOneHot,
  isSameOrder,
  numbersIn,
  readAs,
} from './reading.ts';
import { refuseData, refuseForRecipe, shortList } from './refuse-data.ts';

interface SampleReader {
  /**
   * Reads the samples of a batch, given as the ids of each shard, to the start of `memory`, input
   * by input. Returns this part. `random`: the numbers of `IdStream.randomAt` for the same samples.
   */
  read(
    shards: readonly Uint32Array[],
    memory: Uint8Array,
    random?: readonly Uint32Array[],
  ): Uint8Array;
}

/**
 * Creates a reader of batches. The inputs must have passed `checkFields`. `warn` gets a sentence
 * for numbers that are not finite.
 */
export function createSampleReader(
  inputs: readonly DataInput[],
  dataset: Pick<Dataset, 'fields' | 'read'>,
  warn?: (sentence: string) => void,
): SampleReader {
  const fields = new Map(inputs.map((input) => [input, fieldOf(input, dataset)]));
  return {
    read(shards, memory, random) {
      const rows = shards.reduce((sum, { length }) => sum + length, 0);
      const blocks = sampleBlocks(inputs, rows);
      for (const { input, start } of blocks) {
        const field = fields.get(input);
        let at = start;
        for (const [shard, ids] of shards.entries()) {
          const out = memory.subarray(at, (at += ids.length * input.rowBytes));
          // A field that is not there is a label of one class.
          if (field === undefined) out.fill(0);
          else {
            readAs(dataset, field, input, ids, out, random?.[shard]);
            if (warn !== undefined && input.dtype === 'float32')
              checkFinite(field, ids, numbersIn('float32', out) as Float32Array, warn);
          }
        }
      }
      return memory.subarray(0, sampleBytes(blocks));
    },
  };
}

function checkFinite(
  { name, path }: Field,
  ids: Uint32Array,
  numbers: Float32Array,
  warn: (sentence: string) => void,
): void {
  // This runs on every batch, and `findIndex` of a typed array is many times slower than a loop.
  let index = 0;
  while (index < numbers.length && Number.isFinite(numbers[index])) index += 1;
  const sample = ids[Math.floor((index * ids.length) / numbers.length)];
  if (index < numbers.length)
    warn(
      `${path ?? 'The data'}, field '${name}': sample ${sample} holds ${numbers[index]}, which is not finite.`,
    );
}

/**
 * The most bytes that a batch takes in any phase, as a multiple of 4. `inputs`: what each phase
 * reads.
 */
export function batchBytes(inputs: readonly (readonly DataInput[])[], batchSize: number): number {
  return (
    Math.ceil(
      Math.max(...inputs.map((ofPhase) => sampleBytes(sampleBlocks(ofPhase, batchSize)))) / 4,
    ) * 4
  );
}

/**
 * The field that an input of a recipe reads: that of its name, or else an unnamed one of its shape;
 * for `real`, the first images, preferably with as many pixels.
 */
export function fieldOf(
  input: Pick<DataInput, 'name'> & Partial<DataInput>,
  { fields }: Pick<Dataset, 'fields'>,
): Field | undefined {
  const { name, spec } = input;
  if (name !== realName)
    return (
      named(name, fields) ??
      fields.find(
        ({ isUnnamed, shape }) => isUnnamed && shape.length > 0 && isSameShape(shape, spec?.shape),
      )
    );
  const fits = ({ shape }: Field): boolean =>
    spec !== undefined && elementCount(shape) === elementCount(spec.shape);
  const images = fields.filter(({ dtype, shape }) => dtype === 'uint8' && shape.length > 0);
  return (
    images.find(fits) ?? fields.find((field) => field.shape.length > 0 && fits(field)) ?? images[0]
  );
}

/** The SHA-256 that a run stores: that of its data, and whether `inputs` read booleans as pixels. */
export function sha256AsRead(
  ofData: string,
  dataset: Pick<Dataset, 'fields'>,
  inputs: readonly DataInput[],
): string {
  const hasWhite = inputs.some((input) => {
    const field = fieldOf(input, dataset);
    return field !== undefined && isBlackAndWhite(field, input);
  });
  return hasWhite ? withVariant(ofData, 'with white for true') : ofData;
}

const isSameShape = (one: readonly number[], other: readonly number[] | undefined): boolean =>
  one.join() === other?.join();

/**
 * Finds a field by its name, by its name in the file, or in another letter case if that is unique.
 */
export function named<Named extends Pick<Field, 'name' | 'storedName'>>(
  name: string,
  fields: readonly Named[],
): Named | undefined {
  const exact =
    fields.find((field) => field.name === name) ??
    fields.find(({ storedName }) => storedName === name);
  const alike = fields.filter((field) => field.name.toLowerCase() === name.toLowerCase());
  return exact ?? (alike.length === 1 ? alike[0] : undefined);
}

type DatasetFields = Pick<Dataset, 'source' | 'fields' | 'unusable'>;

/**
 * Checks that the data has the fields that a recipe reads, with the same shapes and types. Throws
 * `data-invalid`.
 */
export function checkFields(
  recipe: Recipe,
  dataset: DatasetFields,
  inputs: readonly DataInput[] = dataInputs(recipe),
): void {
  for (const input of inputs) {
    const problem = misfitOf(input, dataset);
    if (problem !== undefined) refuseForRecipe(`The recipe '${recipe.name}' ${problem}`);
  }
  const sharing = [
    ...new Set(
      inputs.filter((input) => fieldOf(input, dataset)?.isUnnamed).map(({ name }) => name),
    ),
  ];
  if (sharing.length > 1)
    refuseForRecipe(
      `The recipe '${recipe.name}' reads ${sharing.join(' and ')}, but ${dataset.source} has one array for each sample. Save one array for each field, named after it, with numpy.savez.`,
    );
}

/**
 * Says why an input of a recipe cannot read the data, and what to do, as the end of a sentence.
 * Undefined if it can.
 */
function misfitOf(
  input: DataInput,
  { source, fields, unusable = [] }: DatasetFields,
): string | undefined {
  const { name, spec, dtype } = input;
  const isReal = name === realName;
  const damaged = unusable.find((each) => (isReal ? each.mayBeImages : each.name === name));
  if (damaged !== undefined) refuseData(damaged.reason);
  const key = isReal ? realName : `data.${name}`;
  const field = fieldOf(input, { fields });
  if (field === undefined) {
    // All samples are of that class, so the data need not have the field.
    if ('classes' in spec && spec.classes === 1) return undefined;
    if (name === textField && dtype === 'int32')
      return `reads text, but ${source} is not text. Give --data a .txt, .md or .jsonl file, or a folder of them; or, if the data has tokens, say which field they are with --fields ${textField}=NAME.`;
    if (
      fields.length > 2 &&
      fields.every(({ shape }) => shape.length === spec.shape.length - 1) &&
      spec.shape.length > 1
    )
      return `reads samples of ${spec.shape.join(' x ')}, and each array seems to be one. Give them that shape, and put the files into folders by class or make one array of them: numpy.save('${name}.npy', numpy.stack(arrays)). As it is, ${source} is read as ${fields.length} fields: ${shortList(fields.map((each) => each.name))}.`;
    const wanted = isReal ? 'a field of pixels (uint8)' : `a field '${name}'`;
    const advice = `Name the field with --fields ${isReal ? 'image' : name}=NAME, or change ${key} in the recipe, or --data`;
    return `reads ${wanted}, but ${source} has only ${fields.map((each) => each.name).join(', ')}. ${advice}.`;
  }
  const found = `${source} has ${field.shape.join(' x ') || 'single numbers'} there`;
  const { shape } = spec;
  const elements = dtype === 'uint8' ? 'pixels' : 'numbers';
  if (!isOneHot(field, input)) {
    if (elementCount(field.shape) !== elementCount(shape))
      return `expects samples of ${elementCount(shape)} ${elements} as ${key}, but ${found}. Change ${key}.shape in the recipe, or --data.`;
    if (!isSameOrder(field.shape, shape))
      return `expects samples of ${shape.join(' x ')} as ${key}, but ${found}: as many ${elements}, in another order. ${orderAdvice(field.shape, shape, key)}.`;
  }
  if (field.names !== undefined && dtype === 'float32')
    return `reads ${key} as numbers, but ${source} has strings there, which are ${field.names.length} classes: ${shortList(field.names)}. Make it { shape: [], dtype: 'int32', classes: ${field.names.length} } in the recipe.`;
  if (field.missing !== undefined && !('missing' in spec)) {
    const { line, count } = field.missing;
    return `reads ${key}, which is missing in line ${line} of ${field.path ?? source}${count === 1 ? '' : `, and in ${count - 1} more`}. Fill in the value, remove the line, or say what to take instead in the recipe: ${key}.missing, a number or 'mean'.`;
  }
  if (field.dtype === 'uint8' && dtype === 'float32')
    return `reads ${key} as float32, but ${source} has uint8 there. Give ${key} a range, or dtype 'int32', in the recipe, or change --data.`;
  return undefined;
}

function orderAdvice(found: readonly number[], wanted: readonly number[], key: string): string {
  const [channels, ...size] = found;
  if ([...size, channels].join() === wanted.join())
    return 'Save the array with numpy.moveaxis(x, 1, -1), which puts the channels last';
  return `Change ${key}.shape in the recipe (height, width, channels), the data, or --picture-size (WIDTHxHEIGHT)`;
}

/** The most samples, and the most bytes, whose values are read and checked at once. */
const maxSamples = 65_536;
const maxBytes = 2 ** 24;

type SampleSource = Pick<
  Dataset,
  'source' | 'count' | 'fields' | 'read' | 'isResident' | 'decisions'
>;

/**
 * Checks values that a recipe reads: all classes, and other numbers if they are in memory. Throws
 * `data-invalid`, and calls `warn` for numbers that are not finite. Returns notes on classes
 * without samples, and on labels that are not read.
 */
export function checkValues(
  recipe: string,
  inputs: readonly DataInput[],
  dataset: SampleSource,
  warn?: (sentence: string) => void,
): string[] {
  const notes: string[] = [];
  for (const input of distinct(inputs)) {
    const { classes, counts, missing, unvaried }: Partial<NumberSpec> =
      'range' in input.spec ? {} : input.spec;
    const field = fieldOf(input, dataset);
    if (field === undefined) {
      notes.push(...noteUnreadLabels(recipe, input, dataset));
      continue;
    }
    if (field.hasUnknownClasses) continue;
    if (field.vocabulary !== undefined && (classes ?? Infinity) >= field.vocabulary) continue;
    const isChecked =
      dataset.isResident && (input.dtype === 'float32' || isConverted(field, input));
    if (classes === undefined && !isChecked) continue;
    const reader = createSampleReader([input], dataset, warn);
    const chunk = Math.max(1, Math.min(maxSamples, Math.floor(maxBytes / input.rowBytes)));
    let highest = 0;
    for (const ids of idsInPortions(dataset.count, chunk)) {
      const numbers = numbersIn(
        input.dtype,
        reader.read([ids], new Uint8Array(ids.length * input.rowBytes)),
      );
      if (classes === undefined) continue;
      let bad = 0;
      for (; bad < numbers.length; bad += 1) {
        const value = numbers[bad]!;
        if ((value < 0 || value >= classes) && value !== missing) break;
        if (value > highest) highest = value;
      }
      if (bad === numbers.length) continue;
      const sample = ids[Math.floor((bad * ids.length) / numbers.length)];
      refuseForRecipe(
        `${dataset.source}, field '${field.name}': sample ${sample} has the value ${numbers[bad]}, and the recipe '${recipe}' has ${classes} classes, 0 to ${classes - 1}. Change data.${input.name}.classes in the recipe, or the data.`,
      );
    }
    // The networks never get the classes of an input that training lacks.
    if (unvaried !== undefined) continue;
    if (counts !== undefined && counts.length === classes) notes.push(...noteGaps(recipe, input));
    else if (classes !== undefined && field.shape.length === 0 && highest + 1 < classes)
      notes.push(
        `The recipe '${recipe}' has ${classes} classes, and the field '${field.name}' only ${highest + 1}, 0 to ${highest}: the model learns nothing of the others.`,
      );
  }
  return notes;
}

/** For a recipe that has one class because the data has no field of the name that it reads. */
function noteUnreadLabels(recipe: string, { name }: DataInput, dataset: SampleSource): string[] {
  const other = dataset.fields.find(({ shape }) => elementCount(shape) === 1);
  if (other === undefined || dataset.decisions?.some(({ topic }) => topic === labelsTopic))
    return [];
  return [
    `The recipe '${recipe}' gets no classes, since the data has no field '${name}'. If '${other.name}' holds the labels, add ${name}=${other.name} to --fields.`,
  ];
}

/** For a recipe that takes labels as they are, although some numbers never occur. */
function noteGaps(recipe: string, { name, spec }: DataInput): string[] {
  if ('range' in spec || spec.names !== undefined) return [];
  const empty = listClasses(spec).flatMap((each) => (hasSamples(each) ? [] : [each.name]));
  if (empty.length === 0) return [];
  return [
    `The recipe '${recipe}' has ${spec.classes} classes, and the field '${name}' has no training sample of ${shortList(empty)}: the model learns nothing of these.`,
  ];
}

function distinct(inputs: readonly DataInput[]): DataInput[] {
  return [...new Map(inputs.map((input) => [input.name, input])).values()];
}

/**
 * Returns a warning if images are nearly black: their pixels may go from 0 to 1. Looks at 16 of
 * them.
 */
export function darkImages(
  inputs: readonly DataInput[],
  dataset: SampleSource,
): string | undefined {
  const count = Math.min(16, dataset.count);
  const ids = Uint32Array.from({ length: count }, (_, index) =>
    Math.floor((index * dataset.count) / count),
  );
  for (const input of distinct(inputs).filter(
    ({ spec }) => 'range' in spec && spec.shape.length > 0 && spec.medium === undefined,
  )) {
    const samples = createSampleReader([input], dataset).read(
      [ids],
      new Uint8Array(count * input.rowBytes),
    );
    const brightest = samples.reduce((most, level) => Math.max(most, level), 0);
    // Images that are all black cannot be scaled.
    if (brightest === 0 || brightest > 16) continue;
    return `The images in field '${fieldOf(input, dataset)!.name}' are nearly black: of ${count}, the brightest pixel has ${brightest} of 255. Scale pixels that go from 0 to 1, and save them again.`;
  }
  return undefined;
}
