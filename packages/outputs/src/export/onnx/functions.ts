/**
 * Selects the functions of a run that are exported: what its recipe predicts and generates, or else
 * its networks. Each becomes a model of its own.
 */
import { knownTableOf } from '@lockstep/data/core';
import { type InputOrigin, originOfInput } from '@lockstep/data/inputs';
import {
  type Apply,
  conditionOf,
  dataInputs,
  type LayersModel,
  type NumberSpec,
  pictureGenerator,
  imageInput,
  realName,
  sampleInput,
  type Tensor,
  textGenerator,
  type TextSpec,
  type Tf,
  type Translation,
  translatedShapes,
  translationsOf,
} from '@lockstep/shared';
import { tracedSizes } from '@lockstep/tensorflow';
import { imageLayout } from '../../image/layout.ts';
import { predictionOf } from '../../predict/predictor.ts';
import { planTiles } from '../../tiles/tiles.ts';
import { inputSizeOf } from '../../predict/preparation.ts';
import { findSizeStep } from '../../predict/translator.ts';
import type { Networks } from '../../predict/load-networks.ts';
import type { StoredNetwork, StoredRun } from '../../common/stored-run.ts';
import { describeClasses, type ExportedClasses } from '../exported-classes.ts';
import { type AxisChoice, findNullAxes, findTrainedShapes, withFreeAxes } from './free-axes.ts';
import {
  anySizeImageInput,
  conditionInput,
  dataInput,
  type Input,
  noiseInput,
  plainInput,
} from '../../common/onnx/inputs.ts';
import { columnInput } from '../exported-table.ts';
import {
  anySizeImageOutput,
  classOutputs,
  columnOutputs,
  imageOutput,
  numberOutput,
  type Output,
  plainOutput,
} from './outputs.ts';

type Tensors = Readonly<Record<string, Tensor>>;

export interface ExportedFunction {
  readonly name: string;
  /** By the names that `run` gets them under. */
  readonly inputs: Readonly<Record<string, Input>>;
  readonly run: (inputs: Tensors) => Tensors;
  /** Undefined: the results of `run` as they are. */
  readonly outputs?: readonly Output[];
  /** The program that applies a model which predicts to the user's files. */
  readonly reads?: 'table' | 'images' | 'translation' | undefined;
  /** The size to which a translation scales its input, if it does. */
  readonly inputSize?: ReturnType<typeof inputSizeOf>;
  /** The origin in the data of each input of such a model, in their order. */
  readonly origins?: readonly InputOrigin[];
  /** The classes that a model which generates can be asked for. */
  readonly classes?: ExportedClasses | undefined;
  /** Sentences for the log on the free axes that had to be fixed. */
  readonly fixedAxes?: readonly string[];
}

interface Source {
  readonly tf: Tf;
  readonly run: StoredRun;
  /** Calls a function of the recipe with these inputs. */
  readonly call: (recipeFunction: (context: never) => Tensor, inputs: Tensors) => Tensor;
}

/** `translate` makes a model of a function, and throws `recipe-invalid` if it cannot. */
export function functionsOf<Translated>(
  tf: Tf,
  run: StoredRun,
  networks: Networks,
  models: ReadonlyMap<string, LayersModel>,
  translate: (exported: ExportedFunction) => Translated,
): Translated[] {
  const { recipe } = run;
  const source: Source = {
    tf,
    run,
    call: (recipeFunction, inputs) => recipeFunction({ tf, networks, ...inputs } as never),
  };
  const text = textGenerator(recipe);
  const translators = translationsOf(recipe).map((translation) =>
    translator(source, translation, findSizeStep({ tf, recipe, networks, translation }, models)),
  );
  const predicts = translators.length === 0 && (recipe.predict ?? recipe.describe) !== undefined;
  const declared = [
    ...translators,
    ...(predicts ? [predictor(source)] : []),
    ...(pictureGenerator(recipe) === undefined ? [] : [sampler(source)]),
    ...(text === undefined ? [] : [languageModel(source, text)]),
  ];
  if (declared.length > 0) return declared.map(withDistinctNames).map(translate);
  return run.networks.map((stored) => {
    // Reading a network loads its model.
    const apply = networks[stored.name] as Apply;
    const model = models.get(stored.name)!;
    const axes = findNullAxes(model);
    const findSizes = (): number[] | undefined => {
      const shapes = findTrainedShapes(tf, recipe, networks, stored.name);
      return shapes && axes.map(({ input, axis }) => shapes[input]![axis]!);
    };
    return withFreeAxes(axes.length, findSizes, (choice) =>
      translate(network(stored, apply, model, choice)),
    );
  });
}

const fieldName = (name: string): string => (name === realName ? 'image' : name);
const countOf = (inputs: Tensors): number => Object.values(inputs)[0]!.shape[0];

function predictor({ tf, run, call }: Source): ExportedFunction {
  const { recipe, dataDecisions, settings } = run;
  const { name, target, inputs: read, output } = predictionOf(recipe);
  const fields = dataInputs(recipe).filter((field) => read.includes(field.name));
  const training = { ...run.dataFlags, known: knownTableOf(dataDecisions) };
  const origins = fields.map((field) => originOfInput(field, training));
  const column = settings.recipe.given?.target?.column ?? name;
  const isOfImages = origins.length === 1 && origins[0]!.kind === 'image';
  return {
    name: 'predict',
    inputs: Object.fromEntries(
      fields.map((field, index) => [
        field.name,
        columnInput(field.spec, origins[index]!) ??
          dataInput(fieldName(field.name), field.spec, origins[index]!),
      ]),
    ),
    run(inputs) {
      const found = tf.reshape(call(output, inputs), [countOf(inputs), target.classes ?? 1]);
      return { result: target.classes === undefined ? found : tf.softmax(found) };
    },
    outputs:
      target.classes === undefined ? [numberOutput(column, target)] : classOutputs(column, target),
    origins,
    reads: isOfImages
      ? 'images'
      : origins.every((origin) => 'column' in origin)
        ? 'table'
        : undefined,
  };
}

/** `sizeStep`: as `findSizeStep` returns it. */
function translator(
  { tf, run, call }: Source,
  translation: Translation,
  sizeStep: number | undefined,
): ExportedFunction {
  const { name, input, target, output, scale } = translation;
  const size = inputSizeOf(run, translation, sizeStep);
  if (size === undefined) {
    const image = anySizeImageInput(input.spec, sizeStep!);
    return {
      name,
      inputs: { [input.name]: image },
      run: (inputs) => ({ result: call(output, inputs) }),
      outputs: [anySizeImageOutput(translation, image.port)],
      reads: 'translation',
    };
  }
  const { height, width, isCropped } = size;
  const {
    input: [...shape],
    output: outputShape,
  } = translatedShapes(translation, [height, width]);
  const { rows, columns } = planTiles({ sizeStep }, size);
  /** Repeats the last row or column, up to a length that the networks take. */
  const pad = (x: Tensor, axis: number, length: number): Tensor =>
    x.shape[axis] === length
      ? x
      : tf.gather(
          x,
          tf.tensor1d(
            Array.from({ length }, (_, at) => Math.min(at, x.shape[axis]! - 1)),
            'int32',
          ),
          axis,
        );
  return {
    name,
    inputs: {
      [input.name]: dataInput(
        'image',
        { ...input.spec, shape },
        { kind: 'image', shape, isCropped },
      ),
    },
    run(inputs) {
      const padded = pad(pad(inputs[input.name]!, 1, rows[0]!.length), 2, columns[0]!.length);
      const result = call(output, { [input.name]: padded });
      return { result: tf.slice(result, [0, 0, 0, 0], [-1, scale * height, scale * width, -1]) };
    },
    outputs: [imageOutput('output', { ...target.spec, shape: outputShape })],
    reads: 'translation',
    inputSize: size,
  };
}

function sampler({ tf, run, call }: Source): ExportedFunction {
  const { recipe, settings } = run;
  const condition = recipe.isClassOptional === true ? undefined : recipe.conditionedOn;
  const inputs: Record<string, Input> = Object.fromEntries(
    Object.entries(recipe.inputs).map(([name, spec], index) => [
      name,
      noiseInput(name, spec, settings.seed, index),
    ]),
  );
  // Data without classes counts as one class, which nobody has to name.
  const isOneClass = conditionOf(recipe).classes?.classes === 1 && Object.keys(inputs).length > 0;
  if (condition !== undefined && !isOneClass) inputs[condition] = conditionInput(recipe);
  const { name, spec } = sampleInput(recipe)!;
  const outputsOf = (): Output[] => {
    if (recipe.columns !== undefined) return columnOutputs(recipe.columns);
    return [
      imageInput(recipe) === undefined
        ? plainOutput(name, spec.shape)
        : imageOutput(fieldName(name), imageLayout(run, 1)),
    ];
  };
  return {
    name: 'generate',
    inputs,
    run(inputs) {
      const all = isOneClass
        ? { ...inputs, [condition!]: tf.zeros([countOf(inputs)], 'int32') }
        : inputs;
      return {
        result: tf.reshape(call(pictureGenerator(recipe)!, all), [countOf(inputs), ...spec.shape]),
      };
    },
    outputs: outputsOf(),
    classes: describeClasses(run, 'onnx'),
  };
}

function languageModel(
  { run, call }: Source,
  { continues, context, logits }: TextSpec,
): ExportedFunction {
  const vocabulary = (run.recipe.data![continues] as NumberSpec).classes!;
  // A context that is too short to trace stays fixed.
  const length = tracedSizes.every((sizes) => sizes.length <= context) ? 'length' : context;
  const description = `the tokens of texts, at most ${context} of each`;
  return {
    name: 'generate',
    inputs: {
      [continues]: plainInput(
        { name: continues, type: 'int32', shape: ['batch', length], description },
        vocabulary,
      ),
    },
    run: (inputs) => ({ result: call(logits, inputs) }),
    outputs: [plainOutput('logits', [length, vocabulary], 'for the token after each')],
  };
}

/** Where a topology lists its inputs and outputs, each with the name of its layer first. */
type Ends = Record<'input_layers' | 'output_layers', readonly (readonly [string])[]>;

function network(
  { name, manifest }: StoredNetwork,
  apply: Apply,
  model: LayersModel,
  choice: AxisChoice,
): ExportedFunction {
  // The stored names do not depend on how many layers this process has made.
  const ends = manifest.topology['config'] as Ends;
  const nameOf = (kind: 'input' | 'output', index: number): string =>
    model[`${kind}s`].length === 1 ? kind : ends[`${kind}_layers`][index]![0];
  const chosen = [...choice];
  const inputs = model.inputs.map(({ dtype, shape }, index) =>
    plainInput({
      name: nameOf('input', index),
      type: dtype === 'int32' ? dtype : 'float32',
      shape: shape.map((size, axis) => (axis === 0 ? 'batch' : (size ?? chosen.shift()!))),
    }),
  );
  const fixedAxes = findNullAxes(model).flatMap(({ input, axis }, index) =>
    typeof choice[index] === 'number'
      ? `Axis ${axis} of '${nameOf('input', input)}' in the network '${name}' is fixed at ${choice[index]}, its size in training, since the network's operations change with that size, as those of a recurrent layer do. For other sizes, use --format tfjs.`
      : [],
  );
  return {
    name,
    fixedAxes,
    inputs: Object.fromEntries(inputs.map((input) => [input.port.name, input])),
    run(feeds) {
      const results = [
        apply<Tensor | Tensor[]>(...inputs.map(({ port }) => feeds[port.name]!)),
      ].flat();
      return Object.fromEntries(results.map((result, index) => [nameOf('output', index), result]));
    },
  };
}

/**
 * A table may have two columns of one name, or one called `probabilities`: the later gets a number.
 */
function withDistinctNames(exported: ExportedFunction): ExportedFunction {
  const taken = new Set(['']);
  const renamed = <Each extends Input | Output>(each: Each): Each => {
    let { name } = each.port;
    for (let count = 2; taken.has(name); count += 1) name = `${each.port.name}_${count}`;
    taken.add(name);
    return { ...each, port: { ...each.port, name } };
  };
  const inputs = Object.fromEntries(
    Object.entries(exported.inputs).map(([name, input]) => [name, renamed(input)]),
  );
  return { ...exported, inputs, outputs: exported.outputs!.map(renamed) };
}
