import type { Tf } from '@lockstep/shared';

export type Features = ReturnType<Tf['input']>;
export type Layer = { apply: (input: Features) => unknown };

/** Applies layers one after the other. */
export function chain(input: Features, ...layers: Layer[]): Features {
  return layers.reduce((features, layer) => layer.apply(features) as Features, input);
}
