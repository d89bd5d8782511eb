/**
 * A network's parameters by name, and where each lies in its flat. Workers read the manifest off
 * the built model and report it in READY; the coordinator draws initial weights, writes checkpoints
 * and exports from it, without TensorFlow.
 */
import { z } from 'zod';
import { maximumWeights } from './maximum-weights.ts';
import { elementCount } from '../shape.ts';
import { formatsOf, notRounded, type Rounded, type WireFormat } from '../wire-format.ts';

type Immutable<T> = T extends object ? { readonly [Key in keyof T]: Immutable<T[Key]> } : T;

/** Most parameters (tensors of weights) of one network. */
export const maximumParameters = 4096;
/** Most elements of a frozen weight that a recipe sets itself. They travel in the manifest. */
export const mostGivenValues = 2 ** 17;
const name = z.string().min(1).max(128);
const count = z.int().min(0);

const elementInitializers = [
  z.object({ kind: z.literal('constant'), value: z.number() }),
  z.object({ kind: z.literal('uniform'), min: z.number(), max: z.number() }),
  z.object({ kind: z.literal('normal'), mean: z.number(), deviation: z.number() }),
  // Values further than two deviations from the mean are drawn again.
  z.object({ kind: z.literal('truncated-normal'), mean: z.number(), deviation: z.number() }),
] as const;
const elementInitializer = z.discriminatedUnion('kind', elementInitializers);
export type ElementInitializer = Immutable<z.infer<typeof elementInitializer>>;

const initializer = z.discriminatedUnion('kind', [
  ...elementInitializers,
  // `gain` times a square identity matrix.
  z.object({ kind: z.literal('identity'), gain: z.number() }),
  // `gain` times a matrix with orthonormal columns, or rows if there are fewer of these.
  z.object({ kind: z.literal('orthogonal'), gain: z.number() }),
  // The values that a recipe gives to a frozen layer, like a buffer in PyTorch.
  z.object({ kind: z.literal('values'), values: z.array(z.number()).max(mostGivenValues) }),
  // A vector in parts, such as the bias of an LSTM.
  z.object({
    kind: z.literal('parts'),
    parts: z
      .array(z.object({ length: count, initializer: elementInitializer }))
      .min(1)
      .max(8),
  }),
]);
export type Initializer = Immutable<z.infer<typeof initializer>>;

/** A condition that a parameter is made to meet after each update. */
const constraint = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('non-negative') }),
  // Each element is brought into [min, max].
  z.object({ kind: z.literal('clip'), min: z.number(), max: z.number() }),
  // The L2 norms along `axis` are brought into [min, max], or `rate` of the way there.
  z.object({
    kind: z.literal('norm'),
    min: z.number(),
    max: z.number(),
    rate: z.number(),
    axis: count,
  }),
]);
export type Constraint = Immutable<z.infer<typeof constraint>>;

const parameter = z.object({
  /** The parameter's name, `layer/kernel`, as in TF.js's `model.json`. */
  name,
  shape: z.array(count).max(8),
  /** Index of the parameter's first element in the array of all the network's weights. */
  offset: count,
  initializer,
  constraint: constraint.exactOptional(),
});
export type Parameter = Immutable<z.infer<typeof parameter>>;

const stateParameter = parameter.extend({
  /**
   * Share of a moving average's old value that remains after a training round. The rest comes from
   * the shards' batch statistics.
   */
  momentum: z.number().min(0).max(1),
  /**
   * The parameter that the network divides by its largest singular value, for spectral
   * normalization.
   */
  normalizes: name.exactOptional(),
  /**
   * Whether this is a weight that is not trained: shards send nothing for it, and commits leave it
   * alone. Such parameters come last.
   */
  frozen: z.literal(true).exactOptional(),
});
/**
 * A tensor that a network keeps beside its parameters and does not train, such as a moving average
 * of batch normalization.
 */
export type StateParameter = Immutable<z.infer<typeof stateParameter>>;

/** A list of parameters, and the length of the array that holds them all. */
export interface Layout<P extends Parameter = Parameter> {
  readonly parameters: readonly P[];
  readonly length: number;
}

/**
 * Most levels of lists and objects in a network's topology, which is written by recursion. Nested
 * models need far fewer.
 */
const maximumLevels = 256;
function isShallow(value: unknown, levels = maximumLevels): boolean {
  if (typeof value !== 'object' || value === null) return true;
  return levels > 0 && Object.values(value).every((each) => isShallow(each, levels - 1));
}
const details = z.record(z.string(), z.unknown()).refine(isShallow, 'is nested too deeply');

const manifest = z.object({
  parameters: z.array(parameter).max(maximumParameters),
  length: count,
  /** The network's untrained state, in an array of its own. Absent for a network without state. */
  state: z
    .object({ parameters: z.array(stateParameter).min(1).max(maximumParameters), length: count })
    .exactOptional(),
  /** The network's layers as `tf.LayersModel.toJSON` gives them, for export. */
  topology: details,
  /** The fields that the network was trained on, by name, for export. */
  data: details.exactOptional(),
});
export type Manifest = Immutable<z.infer<typeof manifest>>;
/** Schema of a manifest in a READY message or a checkpoint. */
export const manifestSchema: z.ZodType<Manifest> = manifest;

/** The manifest of each network, by name, in recipe order. */
export type Manifests = Readonly<Record<string, Manifest>>;

/**
 * Length of a worker's answer to a phase that trains these networks: all gradients, then batch
 * statistics for their states.
 */
export function answerLength(manifests: readonly Manifest[]): number {
  return manifests.reduce(
    (sum, { length, state }) => sum + length + (state === undefined ? 0 : movedLength(state)),
    0,
  );
}

/**
 * The part of an answer that `--wire` rounds: gradients. Batch statistics are not, since states
 * change by little.
 */
export function roundedPart(wire: WireFormat | undefined, manifests: readonly Manifest[]): Rounded {
  const { gradient: format } = formatsOf(wire);
  return format === undefined
    ? notRounded
    : { format, count: manifests.reduce((sum, { length }) => sum + length, 0) };
}

/**
 * How many elements of a network's state commits change: those before the first frozen parameter.
 */
export function movedLength({ parameters, length }: Layout<StateParameter>): number {
  return parameters.find(({ frozen }) => frozen)?.offset ?? length;
}

/**
 * Returns what is wrong with the manifests that a worker reports for these networks: parameters
 * must fill each array back to back.
 */
export function manifestFault(
  manifests: Manifests,
  networks: readonly string[],
): string | undefined {
  if (Object.keys(manifests).toSorted().join() !== networks.toSorted().join()) {
    return `it has the networks ${Object.keys(manifests).join(', ')} instead of ${networks.join(', ')}`;
  }
  for (const [network, { state, ...weights }] of Object.entries(manifests)) {
    const fault =
      layoutFault(network, weights) ??
      (state === undefined ? undefined : layoutFault(network, state));
    if (fault !== undefined) return fault;
    const moved = state?.parameters.findLast(({ frozen }) => frozen !== true);
    if (moved !== undefined && moved.offset >= movedLength(state!))
      return `${moved.name} of ${network} is moved, behind a frozen parameter`;
  }
  return undefined;
}

function layoutFault(network: string, { parameters, length }: Layout): string | undefined {
  let offset = 0;
  for (const parameter of parameters) {
    if (parameter.offset !== offset)
      return `parameter ${parameter.name} of ${network} starts at ${parameter.offset} instead of ${offset}`;
    const { constraint, shape } = parameter;
    if (constraint?.kind === 'norm' && constraint.axis >= shape.length)
      return `parameter ${parameter.name} of ${network} has a constraint along axis ${constraint.axis}, and ${shape.length} axes`;
    offset += elementCount(shape);
  }
  if (offset !== length || length > maximumWeights)
    return `${network} has ${length} elements where its parameters have ${offset}`;
  if (new Set(parameters.map(({ name }) => name)).size !== parameters.length)
    return `${network} names a parameter twice`;
  return undefined;
}
