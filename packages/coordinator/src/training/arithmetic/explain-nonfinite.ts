/** Says why a loss or a gradient is not finite, and what to do about that cause. Pure. */
import type { Replay } from '@lockstep/shared';
import type { Model } from './model.ts';

type Cause = NonNullable<Replay['cause']>;

export interface Evidence {
  /** Absent for a private run. */
  readonly replay: Replay | undefined;
  /** For each place in the batch, the index of its sample in the training data, if that is known. */
  readonly ids: ArrayLike<number> | undefined;
  /** `sizeOfWeights` before the first round that this coordinator has computed, and now. */
  readonly weights: { readonly first: number; readonly last: number };
  readonly isFromScript: boolean;
}

/** The usual size of initial weights. Growth from zeros is measured against it. */
const usualWeight = 0.05;
/** Weights count as grown from this factor on, and at this size whatever they were on a resume. */
const leastGrowth = 10;
const hugeWeight = 1e4;
const largeInput = 1e3;
const sampledWeights = 4096;

/** The root mean square of a network's weights, estimated from some: the largest of all networks. */
export function sizeOfWeights(model: Model): number {
  const sizes = [...model.values()].map(({ weights }) => {
    const stride = Math.ceil(weights.length / sampledWeights);
    let sum = 0;
    for (let at = 0; at < weights.length; at += stride) sum += weights[at]! ** 2;
    return weights.length === 0 ? 0 : Math.sqrt(sum / Math.ceil(weights.length / stride));
  });
  return Math.max(...sizes);
}

const keepFromZero = 'Keep its argument above 0, as in tf.add(x, 1e-7).';
const avoidLog = `${keepFromZero} For a cross-entropy, give the logits to tf.losses.sigmoidCrossEntropy or softmaxCrossEntropy.`;
const avoidDivision = 'Keep the divisor away from 0, as in tf.add(x, 1e-7).';
const remedies: Readonly<Record<string, string>> = {
  Log: avoidLog,
  Log1p: 'Keep its argument above -1.',
  Sqrt: 'Keep the argument of the root above 0, as in tf.sqrt(tf.add(x, 1e-7)).',
  Rsqrt: keepFromZero,
  Pow: 'Keep its base above 0, as in tf.add(x, 1e-7), and its result below 3e38.',
  RealDiv: avoidDivision,
  Reciprocal: avoidDivision,
  Exp: 'It overflows above 88: clip its argument, or use tf.logSumExp, tf.softmax or tf.softplus.',
};

/** Returns the sentences that follow "The loss of step 3 is NaN." */
export function explainNonfinite(evidence: Evidence): string {
  const { replay, ids } = evidence;
  const cause = replay?.cause;
  const finding = cause === undefined ? describeNoCause(replay) : describeCause(cause, ids);
  const advice = advise(evidence);
  return `${finding} ${advice.join(' ') || 'Check the loss, and the values that reach it.'}`;
}

function describeNoCause(replay: Replay | undefined): string {
  if (replay === undefined) return 'A private run does not search its samples for the cause.';
  return replay.failure === undefined
    ? 'Computed eagerly, every shard is finite. So a value is at the edge of what the sum of the shards, the precision, or compiled code can hold, as an epsilon below 1.2e-38 is.'
    : `The search for the cause has failed: ${replay.failure.replace(/\.$/, '')}.`;
}

function describeCause(cause: Cause, ids: Evidence['ids']): string {
  const { operation, isInGradient, value, operands, layer, line, source } = cause;
  const place = [layer, line].flatMap((each) => (each === undefined ? [] : ` in ${each}`)).join('');
  const subject = `${isInGradient ? 'the gradient of ' : ''}${operation}${place}`;
  const samples = describeSamples(cause, ids);
  if (source !== undefined)
    return `The ${source.kind} '${source.name}' holds ${value}${samples}, which ${subject} reads.`;
  const given = operands === undefined ? '' : ` from ${operands.map(shown).join(' and ')}`;
  return `It begins with ${subject}, which makes ${value}${given}${samples}.`;
}

const shown = (value: number): string => {
  const rounded = Number(value.toPrecision(2));
  return Math.abs(rounded) >= 1e6 ? rounded.toExponential() : String(rounded);
};

function describeSamples({ samples, sampleCount }: Cause, ids: Evidence['ids']): string {
  if (sampleCount === 0) return '';
  const listed = samples.map((place) => ids?.[place] ?? place).join(', ');
  const others = sampleCount > samples.length ? ` and ${sampleCount - samples.length} more` : '';
  const among = ids === undefined ? 'the batch' : 'the training data';
  return ` for sample${sampleCount === 1 ? '' : 's'} ${listed}${others} of ${among} (counted from 0)`;
}

function advise({ replay, weights: { first, last }, isFromScript }: Evidence): string[] {
  const { source, kernel = '', largestInput = 0, operands = [], value } = replay?.cause ?? {};
  if (source?.kind === 'input')
    return [
      'Correct the data, or replace such values with tf.where before anything else reads them.',
    ];
  const hasGrown = !(last < Math.min(leastGrowth * Math.max(first, usualWeight), hugeWeight));
  const lowerRate = isFromScript ? 'lower the learning rate' : 'lower --learning-rate';
  const remedy = source === undefined && Object.hasOwn(remedies, kernel) && remedies[kernel]!;
  const usesMask = Number.isNaN(value) && operands.some((each) => !Number.isFinite(each));
  return [
    usesMask ? 'Mask with a finite number, such as -1e9, or choose with tf.where.' : remedy,
    largestInput > largeInput && `The inputs reach ${shown(largestInput)}: scale them to about 1.`,
    hasGrown &&
      last !== first &&
      `The weights have grown from about ${shown(first)} to ${shown(last)}: ${lowerRate}.`,
    hasGrown &&
      last === first &&
      `The weights are about ${shown(last)}: start again, and ${lowerRate}.`,
  ].filter((sentence) => sentence !== false);
}
