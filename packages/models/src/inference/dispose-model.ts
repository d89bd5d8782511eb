import type { LayersModel } from '@lockstep/shared';

/**
 * Frees a model, apart from the weights that it shares with `kept`. Its own `dispose` leaves those
 * of a layer that it applies twice (tensorflow/tfjs#8471).
 */
export function disposeModel(model: LayersModel, kept?: LayersModel): void {
  const shared = new Set(kept?.weights);
  const own = model.weights.filter((weight) => !shared.has(weight)).map((weight) => weight.read());
  model.dispose();
  for (const weight of own) if (!weight.isDisposed) weight.dispose();
}
