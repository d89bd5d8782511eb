/**
 * Records what a training step of `model.fit` computes, as a graph of terms.
 *
 * A term is a number that stands for an input, a weight, a constant with its values, or an operation
 * on other terms. Traces that share their `Terms` give equal numbers to equal graphs. With the weight
 * w as 1, the input x as 2 and the constant 0.5 as 3, `w * x` is `Multiply 1 2`, which becomes 4, and
 * `0.5 * (w * x)` is `Multiply 3 4`. So two losses with the same term are the same function of the
 * weights, at all their values: a penalty counts even while it is zero. Their gradients are the same
 * too, since the gradient of an operation is fixed. Only a `customGrad` is not, and is traced as well.
 */
import { createHash } from 'node:crypto';
import type { Layer, Weight } from '@lockstep/models/core';
import { type Method, wrapMethod } from '@lockstep/models/core';
import { type LayersModel, LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import { isLibraryCode } from '../copy/library-code.ts';
import { withFixedNoise } from '../copy/probes.ts';

/** The number of each term, by its text. */
export type Terms = Map<string, number>;

export interface Operation {
  readonly term: number;
  readonly kernel: string;
  /** The part of the model that has called it, such as "the layer 'dense'". */
  readonly place: string;
  /** The name of a weight among its inputs. */
  readonly weight: string | undefined;
}

export interface Trace {
  /** The operations that depend on an input or on a weight, in their order. */
  readonly operations: readonly Operation[];
  /** The terms of the loss, the metrics, custom gradients, and the tensors that code reads or assigns. */
  readonly results: readonly number[];
}

type Inputs = Readonly<Record<string, Tensor | undefined>>;

interface CustomCall {
  readonly inputs: Inputs;
  readonly forwardFunc?: (backend: unknown, save: (tensors: Tensor[]) => void) => Tensor;
  readonly backwardsFunc: (dy: Tensor, saved: Tensor[]) => Record<string, () => Tensor>;
}

/** JSON would not tell one infinity from the other. */
const describeAttributes = (attributes: unknown): string =>
  JSON.stringify(attributes, (_, value: unknown) =>
    typeof value === 'number' ? String(value) : value,
  );

class Tracer implements Trace {
  readonly operations: Operation[] = [];
  readonly results: number[] = [];
  private readonly tf: Tf;
  private readonly terms: Terms;
  /** The terms of the tensors that are not constant, by their ids, which gradients follow too. */
  private readonly byId = new Map<number, number>();
  private readonly constants = new WeakMap<object, string>();
  private readonly weightNames = new Map<number, string>();
  private readonly backwardPasses: (() => void)[] = [];
  private readonly saved: Tensor[] = [];
  private place = 'the loss';
  private isLibraryGradient = false;

  constructor(tf: Tf, terms: Terms) {
    this.tf = tf;
    this.terms = terms;
  }

  /** Says that a tensor is not constant, and what it is. */
  label(tensor: Tensor, text: string, weightName?: string): number {
    const term = this.termOfText(text);
    this.byId.set(tensor.id, term);
    if (weightName !== undefined) this.weightNames.set(term, weightName);
    return term;
  }

  addResult(tensor: Tensor): void {
    this.results.push(this.termOf(tensor));
  }

  within<Result>(place: string, run: () => Result): Result {
    const outer = this.place;
    this.place = place;
    try {
      return run();
    } finally {
      this.place = outer;
    }
  }

  /** Begins to record. Returns the functions that end it. */
  watch(): (() => void)[] {
    const { tf } = this;
    const engine = tf.engine();
    const within = this.within.bind(this);
    const noteRead = (tensor: Tensor): void => {
      if (this.byId.has(tensor.id)) this.addResult(tensor);
    };
    return [
      wrapMethod(
        engine,
        'runKernel',
        (run) => (kernel: string, inputs: Inputs, attributes: unknown) => {
          const outputs = Reflect.apply(run, engine, [kernel, inputs, attributes]) as
            | Tensor
            | Tensor[];
          this.record(kernel, inputs, attributes, [outputs].flat());
          return outputs;
        },
      ),
      wrapMethod(engine, 'customGrad', (make) => (definition: object) => {
        const compute = Reflect.apply(make, engine, [definition]) as Method;
        return (...inputs: never[]) => {
          this.isLibraryGradient = isLibraryCode(definition);
          return compute(...inputs);
        };
      }),
      wrapMethod(engine, 'runKernelFunc', (run) => (call: CustomCall) => {
        const isOwn = call.forwardFunc !== undefined && !this.isLibraryGradient;
        this.isLibraryGradient = false;
        const runCall = (given: CustomCall) => Reflect.apply(run, engine, [given]) as Tensor;
        return isOwn ? this.runCustom(call, runCall) : runCall(call);
      }),
      wrapMethod(
        tf.layers.Layer.prototype,
        'apply',
        (apply) =>
          function (...call) {
            return within(`the layer '${(this as Layer).name}'`, () => apply.apply(this, call));
          },
      ),
      wrapMethod(
        tf.Tensor.prototype,
        'dataSync',
        (read) =>
          function () {
            noteRead(this as Tensor);
            return read.call(this);
          },
      ),
      () => tf.dispose(this.saved),
    ];
  }

  /** Traces the custom gradients of the script, after the forward pass as in training. */
  traceGradients(): void {
    for (const pass of this.backwardPasses.splice(0)) pass();
  }

  private termOfText(text: string): number {
    if (!this.terms.has(text)) this.terms.set(text, this.terms.size);
    return this.terms.get(text)!;
  }

  private termOf({ id, dataId, shape, dtype }: Tensor): number {
    if (this.byId.has(id)) return this.byId.get(id)!;
    if (!this.constants.has(dataId)) {
      const values = this.tf.engine().readSync(dataId);
      // After a cast, the backend `cpu` may answer with an array of the former type.
      const bytes = Array.isArray(values) ? values.join() : new Float64Array(values);
      this.constants.set(dataId, createHash('sha256').update(bytes).digest('base64'));
    }
    return this.termOfText(`${dtype} [${shape.join()}] ${this.constants.get(dataId)}`);
  }

  private record(kernel: string, inputs: Inputs, attributes: unknown, outputs: Tensor[]): void {
    const given = Object.values(inputs).filter((each): each is Tensor => Boolean(each));
    if (!given.some(({ id }) => this.byId.has(id))) return;
    const terms = given.map((each) => this.termOf(each));
    const text = `${kernel} ${terms.join()} ${describeAttributes(attributes)}`;
    const [term] = outputs.map((output, index) => this.label(output, `${text} ${index}`));
    const weight = terms.map((each) => this.weightNames.get(each)).find(Boolean);
    this.operations.push({ term: term!, kernel, place: this.place, weight });
  }

  private runCustom(call: CustomCall, run: (call: CustomCall) => Tensor): Tensor {
    const { tf } = this;
    let saved: Tensor[] = [];
    const forwardFunc: CustomCall['forwardFunc'] = (backend, save) =>
      call.forwardFunc!(backend, (tensors) => {
        saved = tensors.map((each) => tf.keep(tf.clone(each)));
        this.saved.push(...saved);
        save(tensors);
      });
    const value = run({ ...call, forwardFunc });
    this.record('customGrad', { ...call.inputs, value }, {}, [value]);
    const term = this.termOf(value);
    const place = `a custom gradient in ${this.place}`;
    const traceBackward = (): void => {
      const dy = tf.ones(value.shape);
      this.label(dy, `gradient of ${term}`);
      try {
        for (const compute of Object.values(call.backwardsFunc(dy, saved)))
          this.addResult(compute());
      } catch (error) {
        // Training may never need this gradient. If it fails on one side only, the results differ.
        if (error instanceof LockstepError) throw error;
      }
    };
    this.backwardPasses.push(() => this.within(place, traceBackward));
    return value;
  }
}

/**
 * Traces the function that `model.fit` minimizes, with fixed noise. No weight changes.
 *
 * @param batch The inputs, and then the targets.
 * @param weights The model's `weightsInOrder`.
 */
export function traceLoss(
  tf: Tf,
  model: LayersModel,
  weights: readonly Weight[],
  batch: readonly Tensor[],
  terms: Terms,
): Trace {
  const tracer = new Tracer(tf, terms);
  for (const [index, tensor] of batch.entries()) tracer.label(tensor, `field ${index}`);
  for (const [index, { val, originalName }] of weights.entries())
    tracer.label(val, `weight ${index}`, originalName);
  const { inputs, outputs, lossFunctions, metricsNames } = model;
  const metricsTensors = model.metricsTensors.map(([metric, output], index) => [
    (target: Tensor, found: Tensor) =>
      tracer.within(`the metric '${metricsNames[index + 1]}'`, () => metric(target, found)),
    output,
  ]);
  // The members that TF.js's own step reads, with an optimizer that only computes the loss.
  const stepping = {
    inputs,
    outputs,
    lossFunctions,
    metricsTensors,
    calculateLosses: () => tracer.within("the layers' penalties", () => model.calculateLosses()),
    collectedTrainableWeights: [],
    optimizer_: { minimize: (computeLoss: () => Tensor) => computeLoss() },
  };
  const makeStep = Reflect.get(tf.LayersModel.prototype, 'makeTrainFunction') as Method;
  const step = makeStep.call(stepping) as (batch: readonly Tensor[]) => Tensor[];
  const restorers = [
    ...tracer.watch(),
    // Batch normalization assigns its moving averages.
    ...weights.map(({ val }) =>
      wrapMethod(val, 'assign', () => (value: Tensor) => tracer.addResult(value)),
    ),
  ];
  try {
    withFixedNoise(() =>
      tf.tidy(() => {
        const results = step(batch);
        for (const result of results) tracer.addResult(result);
        tracer.traceGradients();
        // TF.js keeps the metrics.
        tf.dispose(results);
      }),
    );
    return tracer;
  } finally {
    for (const restore of restorers.toReversed()) restore();
  }
}
