/**
 * Makes TF.js's recurrent layers compute by `scan`, with the inputs of all time steps in one product.
 * A layer or a call that this does not cover computes as in TF.js.
 */
import { builtInClassOf, type Layer } from '@lockstep/models/core';
import type { Tensor, Tf } from '@lockstep/shared';
import type { ForwardPass } from '../pass.ts';
import { findActivation } from './activations.ts';
import { type Cell, gruCell, lstmCell, simpleCell } from './cells.ts';
import { scan } from './scan.ts';

interface Weight {
  read(): Tensor;
}

interface CellLayer extends Layer {
  /** Only in a stack of cells, which has none of the other members. */
  readonly cells?: readonly CellLayer[];
  readonly units: number;
  readonly stateSize: number | readonly number[];
  readonly activation: object;
  readonly recurrentActivation?: CellLayer['activation'];
  readonly kernel: Weight;
  readonly recurrentKernel: Weight;
  readonly bias: Weight | null;
  readonly dropout: number;
  readonly recurrentDropout: number;
  /** Set by `noise-layers.ts`, if the cell has dropout. */
  readonly dropoutFunc: (ones: Tensor, rate: number) => Tensor;
}

interface RecurrentLayer extends Layer {
  readonly cell: CellLayer;
  readonly goBackwards: boolean;
  readonly returnSequences: boolean;
  readonly returnState: boolean;
}

interface CallOptions {
  readonly mask?: Tensor | null;
  readonly training?: boolean | null;
  readonly initialState?: readonly Tensor[] | null;
}

/** A cell's weights and settings, with its equations. */
type KnownCell = readonly [CellLayer, Cell];

/**
 * TF.js does not export the classes of its layers, so layers are compared with examples. With a name,
 * these do not advance the numbers in automatic names.
 */
const exampleOptions = { name: 'example', units: 1 };

/** The first time step, one that has both neighbours, and the last. All others repeat the second. */
const provedSteps = 3;

export function composeRecurrent(tf: Tf, given: Layer, currentPass: () => ForwardPass): void {
  const { forwardLayer, backwardLayer } = given as { forwardLayer?: Layer; backwardLayer?: Layer };
  for (const inner of [forwardLayer, backwardLayer])
    if (inner instanceof tf.RNN) composeRecurrent(tf, inner, currentPass);
  if (given.getClassName() === 'TimeDistributed') composeTimeDistributed(tf, given);
  if (!(given instanceof tf.RNN) || given.stateful) return;
  const layer = given as Layer as RecurrentLayer;
  const cells = findCells(tf, layer);
  if (cells === undefined) return;
  const stock = layer.call.bind(layer);
  layer.call = (inputs, kwargs) => {
    const [input, ...others] = [inputs].flat();
    const options: CallOptions = kwargs ?? {};
    // For the second derivative of a gradient penalty, `scan` would run its forward pass twice.
    const isCovered =
      tf.engine().state.gradientDepth < 2 &&
      others.length === 0 &&
      hasUsualShapes(layer, input!, options);
    if (!isCovered) return stock(inputs, kwargs);
    // In any other sequence, the later time steps could hide a dependence on the batch.
    const isAbridged =
      input!.shape[1]! > provedSteps &&
      [input, options.mask].every((each) => !each || currentPass().isOfSamples?.(each));
    return tf.tidy(() =>
      (isAbridged ? callAbridged : callLayer)(tf, layer, cells, input!, options),
    );
  };
}

/** A dense layer takes all time steps at once, so `timeDistributed` needs no loop around it. */
function composeTimeDistributed(tf: Tf, wrapper: Layer): void {
  const { layer } = wrapper as Layer & { readonly layer: Layer };
  const dense = tf.layers.dense(exampleOptions);
  const stock = tf.layers.timeDistributed({ ...exampleOptions, layer: dense });
  if (wrapper.call === stock.call && layer.constructor === dense.constructor)
    wrapper.call = (inputs, kwargs) => layer.call(inputs, kwargs);
}

/** Returns a layer's cells, if the layer and each of them compute with TF.js's own code. */
function findCells(tf: Tf, layer: RecurrentLayer): KnownCell[] | undefined {
  const kinds = [
    { example: tf.layers.simpleRNN(exampleOptions), create: simpleCell },
    { example: tf.layers.lstm(exampleOptions), create: lstmCell },
    { example: tf.layers.gru(exampleOptions), create: gruCell },
  ];
  const examples = [tf.RNN.prototype, ...kinds.map(({ example }) => example)];
  if (!examples.some((example) => example.call === layer.call)) return undefined;
  if (
    (layer as Layer as typeof tf.RNN.prototype).getInitialState !== tf.RNN.prototype.getInitialState
  )
    return undefined;
  const isStack =
    layer.cell.call === tf.layers.stackedRNNCells({ ...exampleOptions, cells: [] }).call;
  const cells = (isStack ? layer.cell.cells! : [layer.cell]).map((cell): KnownCell | undefined => {
    const kind = kinds.find(({ example }) => example.cell.call === cell.call);
    if (kind === undefined) return undefined;
    const activation = findActivation(tf, builtInClassOf(cell.activation) ?? '');
    const gate = findActivation(
      tf,
      cell.recurrentActivation ? (builtInClassOf(cell.recurrentActivation) ?? '') : 'linear',
    );
    // An LSTM also activates its memory, where no weights could take a scale.
    if (activation?.scale !== 1 || gate === undefined) return undefined;
    return [cell, kind.create(tf, cell.units, activation, gate)];
  });
  return cells.every((cell) => cell !== undefined) ? cells : undefined;
}

/** False for arguments that TF.js broadcasts or refuses. */
function hasUsualShapes(
  { cell }: RecurrentLayer,
  { shape, dtype, size }: Tensor,
  { mask, initialState }: CallOptions,
): boolean {
  const stateShapes = [cell.stateSize].flat().map((units) => [shape[0], units]);
  return (
    dtype === 'float32' &&
    shape.length === 3 &&
    size > 0 &&
    (!mask || String(mask.shape) === String(shape.slice(0, 2))) &&
    (!initialState || initialState.map((state) => state.shape).join(';') === stateShapes.join(';'))
  );
}

function callLayer(
  tf: Tf,
  layer: RecurrentLayer,
  cells: readonly KnownCell[],
  input: Tensor,
  { mask, training, initialState }: CallOptions,
): Tensor | Tensor[] {
  const [batch, steps] = input.shape as [number, number];
  const timeFirst = (sequences: Tensor): Tensor => {
    const moved = tf.transpose(sequences, [1, 0, 2]);
    return tf.reshape(layer.goBackwards ? tf.reverse(moved, 0) : moved, [steps * batch, -1]);
  };
  const taken = mask && timeFirst(tf.expandDims(tf.cast(tf.cast(mask, 'bool'), 'float32'), 2));
  // The states of a stack begin with those of its last cell.
  const waiting = [
    ...(initialState ?? [layer.cell.stateSize].flat().map((units) => tf.zeros([batch, units]))),
  ];
  const states: Tensor[] = [];
  let rows = timeFirst(input);
  for (const [index, [own, cell]] of cells.entries()) {
    // TF.js draws a mask for each block, and uses the first. So later layers get the same noise.
    const draw = (rate: number, width: number): Tensor | undefined =>
      training && rate > 0 && rate < 1
        ? cell.blocks.map(() => own.dropoutFunc(tf.ones([batch, width]), rate))[0]
        : undefined;
    const factors = draw(own.dropout, rows.shape[1]!);
    const found = scan(tf, {
      cell,
      steps,
      ...project(tf, own, cell, factors ? tf.mul(rows, tf.tile(factors, [steps, 1])) : rows),
      initialStates: waiting.splice(-[own.stateSize].flat().length),
      mask: taken ? tf.tile(taken, [1, own.units]) : undefined,
      dropout: draw(own.recurrentDropout, own.units),
      returnsSequence: layer.returnSequences || index < cells.length - 1,
    });
    rows = found.output;
    states.unshift(...found.states);
  }
  const output = layer.returnSequences
    ? tf.transpose(tf.reshape(rows, [steps, batch, -1]), [1, 0, 2])
    : rows;
  return layer.returnState ? [output, ...states] : output;
}

/** Gives the shapes of `callLayer` from a few time steps, so that a proof is quick for long sequences. */
function callAbridged(
  tf: Tf,
  layer: RecurrentLayer,
  cells: readonly KnownCell[],
  input: Tensor,
  { mask, ...options }: CallOptions,
): Tensor | Tensor[] {
  const steps = input.shape[1]!;
  const cut = (sequences: Tensor, length = provedSteps): Tensor =>
    tf.slice(sequences, [0, 0], [-1, length]);
  const [few, ...states] = [
    callLayer(tf, layer, cells, cut(input), { ...options, mask: mask ? cut(mask) : null }),
  ].flat();
  const output = layer.returnSequences
    ? cut(tf.tile(few!, [1, Math.ceil(steps / provedSteps), 1]), steps)
    : few!;
  return layer.returnState ? [output, ...states] : output;
}

/**
 * Multiplies the inputs of all time steps by the kernel, for each of the cell's products. Scale and
 * offset of the activations go into the weights, which saves two operations in each time step.
 */
function project(
  tf: Tf,
  { units, kernel, recurrentKernel, bias }: CellLayer,
  { blocks, products }: Cell,
  rows: Tensor,
): { projected: Tensor[]; kernels: Tensor[] } {
  const ofColumns = (member: 'scale' | 'offset'): Tensor =>
    tf.tensor1d(blocks.flatMap((block) => Array<number>(units).fill(block[member])));
  const scaled = (weight: Weight): Tensor =>
    blocks.every(({ scale }) => scale === 1)
      ? weight.read()
      : tf.mul(weight.read(), ofColumns('scale'));
  const widths = products.map((count) => count * units);
  const split = (weights: Tensor): Tensor[] =>
    widths.length === 1 ? [weights] : tf.split(weights, widths, weights.rank - 1);
  const biases = split(bias ? tf.add(scaled(bias), ofColumns('offset')) : ofColumns('offset'));
  return {
    projected: split(scaled(kernel)).map((part, at) => tf.add(tf.matMul(rows, part), biases[at]!)),
    kernels: split(scaled(recurrentKernel)),
  };
}
