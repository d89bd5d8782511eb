/** Finds the flow of every tensor in the traces of one function, step by step. */
import { isDeepStrictEqual } from 'node:util';
import { elementCount } from '@lockstep/shared';
import { asDivisor, createTerms, guardedQuotient, type Known } from './divisors.ts';
import { type Flow, Obstacle } from './flow.ts';
import { broadcastsToPairs, type Call, kernelSet, layoutOf } from './layout-rules.ts';
import { type Counts, findAxis, type Operand, operandOf } from './operands.ts';
import { picksByIndex } from './own-rows.ts';
import { isCastToFloat, type Scale, scaleOf, scaleOfQuotient } from './scale-rules.ts';
import type { Step, Trace } from './trace.ts';

export interface Flows extends Known {
  readonly counts: Counts;
  /** The degree of the gradient that reaches a sample's value in the backward pass. */
  readonly seedDegree: number;
}

/** Attributes that may differ between traces: the shape of the output shows them, or a rule checks them. */
const sizeAttributes = kernelSet('begin end inputShape numOrSizeSplits paddings reps size');

/** `traces`: at least two, the largest first. Returns an obstacle unless they have the same steps. */
export function followFlows(
  traces: readonly [Trace, ...Trace[]],
  seedDegree = 0,
): Flows | Obstacle {
  const difference = findDifference(traces);
  if (difference !== undefined) return difference;
  const [whole] = traces;
  const counts = traces.map(({ count }) => count) as unknown as Counts;
  const ofSlots: (Flow | Obstacle)[] = [];
  const operandAt: Known['operandAt'] = (pick) => operandOf(counts, ofSlots, traces.map(pick));
  const flows = { whole, counts, seedDegree, operandAt, termOf: createTerms(whole) };
  whole.steps.forEach(({ inputs, outputs }, index) => {
    const steps = traces.map((trace) => trace.steps[index]!) as unknown as Call['steps'];
    const given = Object.keys(inputs).map((name) =>
      operandAt((trace) => trace.steps[index]!.inputs[name]!),
    );
    const rule = ruleFor(flows, steps, given);
    outputs.forEach(({ slot }, output) => {
      const flow = rule instanceof Obstacle ? rule : rule(output);
      if (flow instanceof Obstacle) flow.step ??= index;
      ofSlots[slot!] = flow;
    });
  });
  return flows;
}

/** Finds where the traces call different kernels, as after a branch on the batch size. */
function findDifference([whole, ...others]: readonly [Trace, ...Trace[]]): Obstacle | undefined {
  const outline = (step: Step | undefined): unknown =>
    step && [
      step.name,
      Object.keys(step.inputs),
      step.outputs.length,
      Object.entries(step.attributes).filter(([name]) => !sizeAttributes.has(name)),
    ];
  const index = whole.steps.findIndex((step, at) =>
    others.some(({ steps }) => !isDeepStrictEqual(outline(steps[at]), outline(step))),
  );
  if (index >= 0)
    return new Obstacle(
      `its ${whole.steps[index]!.name} depends on the batch size`,
      'other',
      index,
    );
  const extent = ({ steps, gradients, results }: Trace): unknown => [
    steps.length,
    gradients.length,
    Object.keys(results),
  ];
  if (others.every((each) => isDeepStrictEqual(extent(each), extent(whole)))) return undefined;
  return new Obstacle('its operations depend on the batch size');
}

/** Returns the function that gives the flow of each output of a step, or an obstacle for all. */
function ruleFor(
  flows: Flows,
  steps: Call['steps'],
  given: readonly (Operand | Obstacle)[],
): ((output: number) => Flow | Obstacle) | Obstacle {
  const { counts } = flows;
  const { name, inputs } = steps[0];
  const source = flowOfSource(counts, steps) ?? guardedQuotient(flows, steps[0], given[2]);
  if (source !== undefined) return () => source;
  if (broadcastsToPairs(counts, steps)) {
    const problem = 'broadcasts [n] against [n, 1], which pairs each sample with every other';
    return new Obstacle(`its ${name} ${problem}`, 'broadcast');
  }
  if (!flows.whole.trustsIndices && picksByIndex(steps[0]))
    return new Obstacle('its gather may combine samples, if an index is out of range');
  const [first, second] = given as [Operand | Obstacle, Operand | Obstacle];
  if (name === 'RealDiv' && !(first instanceof Obstacle)) {
    const divisor = asDivisor(flows, inputs['b']!, second);
    const scale = divisor && scaleOfQuotient(first, divisor);
    if (scale)
      return (output) => flowOfOutput(flows, { counts, steps, operands: [first] }, scale, output);
  }
  const obstacles = given.filter((each) => each instanceof Obstacle);
  const obstacle = obstacles.find(({ cause }) => cause === 'broadcast') ?? obstacles[0];
  const combines = obstacles.some(({ cause }) => cause === 'other' || cause === 'mixed');
  if (obstacle?.cause === 'functionOfMean' && combines)
    return new Obstacle(obstacle.reason, 'mixed', obstacle.step);
  if (obstacle !== undefined) return obstacle;
  const operands = given as Operand[];
  if (name === 'OutputGradient')
    return () =>
      gradientFlow(flows, operands[0]!) ?? new Obstacle('it takes a statistic of the batch');
  const scale = scaleOf(steps[0], operands);
  if (scale instanceof Obstacle) return scale;
  return (output) => flowOfOutput(flows, { counts, steps, operands }, scale, output);
}

/** Flows that follow from the kind of step, whatever its operands are. */
function flowOfSource(counts: Counts, steps: Call['steps']): Flow | Obstacle | undefined {
  const { name, outputs } = steps[0];
  if (name === 'Samples')
    return { kind: 'apart', degree: 0, stride: elementCount(outputs[0]!.shape) / counts[0] };
  if (name === 'Count') return { kind: 'shared', degree: 1 };
  if (!['Noise', 'Weights', 'StepNumber', 'ZerosLike', 'OnesLike'].includes(name)) return undefined;
  const axis = findAxis(
    counts,
    steps.map((step) => step.outputs[0]!),
  );
  if (axis === undefined) return new Obstacle('a shape depends on the batch size');
  return { kind: axis < 0 ? 'shared' : 'apart', degree: 0 };
}

/** The flow of the gradient of a mean with respect to a value. Undefined if it is not known. */
export function gradientFlow(
  { seedDegree }: Flows,
  { kind, degree, stride, hasMean, divisor }: Operand,
): Flow | undefined {
  if (hasMean || divisor) return undefined;
  if (kind === 'apart') return { kind, stride, degree: seedDegree - degree };
  // A shard's backward pass begins with its share of the batch, which is of degree 1.
  return { kind: kind === 'mean' ? 'shared' : 'mean', degree: seedDegree + 1 - degree };
}

function flowOfOutput(
  { whole, termOf }: Flows,
  call: Call,
  scale: Scale,
  output: number,
): Flow | Obstacle {
  const layout = layoutOf(call, output);
  if (layout instanceof Obstacle) return layout;
  const { operands, steps } = call;
  const { name, outputs } = steps[0];
  const { degree, divisor } = scale;
  const { axis, stride, pattern } = layout;
  if (axis >= 0) return { kind: 'apart', ...scale, stride, pattern };
  if (!layout.isTotal) {
    if (operands.every(({ kind }) => kind !== 'mean')) return { kind: 'shared', degree };
    const isMultiple =
      isCastToFloat(steps[0]) ||
      (['Multiply', 'RealDiv'].includes(name) &&
        operands.some(({ values }) => values?.length === 1));
    const ofFactor = isMultiple ? operands.find((each) => each.totalOf)?.totalOf : undefined;
    // A sum of two counts is a count of its own.
    const totalOf = name === 'Add' ? termOf(outputs[output]!) : ofFactor;
    return { kind: 'mean', degree, divisor, totalOf };
  }
  if (whole.statistics.has(outputs[output]!.slot)) return { kind: 'shared', degree: 0 };
  const isOfAll = operands.length === 1 && elementCount(outputs[output]!.shape) === 1;
  const totalOf = isOfAll ? termOf(operands[0]!) : undefined;
  return { kind: 'mean', degree: degree + (name === 'Mean' ? 0 : 1), divisor, totalOf };
}
