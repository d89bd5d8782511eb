/**
 * Weights, optimizers and moving averages in a GPU's memory, and their update there:
 * `applySummedGradient` with Lockstep's own kernels.
 */
import {
  atOnce,
  clipScale,
  createOptimizer,
  elementCount,
  type Manifest,
  movedLength,
  type Optimizer,
} from '@lockstep/shared';
import { type DeviceFlat, type Gpu, sliceOnDevice } from '@lockstep/tensorflow';
import type { LentNetwork, Update, NetworkUpdate } from '../replica-interface.ts';

export interface DeviceNetwork {
  readonly name: string;
  /**
   * An optimizer with empty arrays. It only supplies each update's constants, and keeps the scalar
   * state.
   */
  readonly optimizer: Optimizer;
  readonly weights: DeviceFlat;
  readonly slots: Readonly<Record<string, DeviceFlat>>;
  /** Moving averages of batch statistics, and how far each moves in a round. */
  readonly state: { readonly values: DeviceFlat; readonly shares: DeviceFlat } | undefined;
}

const none = new Float32Array(0);

/** Takes a network's memory from `allocate`. Its arrays are yet to be uploaded. */
export function allocateNetwork(
  gpu: Gpu,
  lent: LentNetwork,
  { length, state: layout }: Pick<Manifest, 'length' | 'state'>,
  allocate: (length: number) => DeviceFlat,
): DeviceNetwork {
  const stateOf = (known: NonNullable<Manifest['state']>): DeviceNetwork['state'] => {
    const shares = new Float32Array(movedLength(known));
    for (const { momentum, offset, shape } of known.parameters)
      shares.fill(1 - momentum, offset, offset + elementCount(shape));
    const state = { values: allocate(shares.length), shares: allocate(shares.length) };
    gpu.upload(state.shares, shares);
    // Finish the upload now, since `shares` may be garbage collected after this function.
    gpu.wait();
    return state;
  };
  return {
    name: lent.name,
    optimizer: atOnce(createOptimizer(lent.optimizer, none)),
    weights: allocate(length),
    slots: Object.fromEntries(lent.slots.map((slot) => [slot, allocate(length)])),
    state: layout && stateOf(layout),
  };
}

/**
 * Returns the flats of a network that an update changes, in the order in which they are sent back.
 */
export function changingFlats({ weights, slots, state }: DeviceNetwork): DeviceFlat[] {
  return [weights, ...Object.values(slots), ...(state === undefined ? [] : [state.values])];
}

/**
 * Applies a round's summed gradient, `total`, which is overwritten. If it is not finite, returns
 * undefined and changes no network.
 */
export function updateOnDevice(
  gpu: Gpu,
  networks: readonly DeviceNetwork[],
  total: DeviceFlat,
  { step, factor = 1, isMeasured = false }: Omit<Update, 'networks'>,
): NetworkUpdate[] | undefined {
  let end = 0;
  const next = (length: number): DeviceFlat => sliceOnDevice(total, end, (end += length));
  const gradients = networks.map(({ weights }) => next(weights.length));
  if (factor !== 1) gpu.multiply(sliceOnDevice(total, 0, end), factor);
  const moments = networks.map(({ state }) => next(state?.values.length ?? 0));
  const squares = gpu.squaredNorms([...gradients, ...moments]);
  if (!squares.every(Number.isFinite)) return undefined;
  for (const [index, { optimizer, weights, slots, state }] of networks.entries()) {
    const scale = clipScale(Math.sqrt(squares[index]!), optimizer.spec.clipNorm);
    const { task, complete } = optimizer.begin(none, none, { scale, step });
    const flats = [weights, gradients[index]!, ...Object.values(slots)];
    gpu.update({ ...task, keepsChange: isMeasured }, flats);
    complete();
    if (state !== undefined) gpu.moveState(state.values, moments[index]!, state.shares);
  }
  const measured = isMeasured
    ? gpu.squaredNorms([...gradients, ...networks.map(({ weights }) => weights)]).map(Math.sqrt)
    : [];
  return networks.map(({ name, optimizer }, index) => ({
    name,
    gradientNorm: Math.sqrt(squares[index]!),
    updateNorm: measured[index],
    learningRate: optimizer.rateAt?.(step),
    weightNorm: measured[networks.length + index],
  }));
}
