/**
 * Serializes manifests so that they can be compared as strings. The key has what affects the
 * numbers, and leaves out the layers' topology.
 */
import { comparableName, type Manifests } from '@lockstep/shared';

export function manifestKeyOf(manifests: Manifests): string {
  const networks = Object.entries(manifests).map(([network, { parameters, state }]) => [
    network,
    parameters.map(({ name, shape, offset, initializer, constraint = {} }) => [
      comparableName(name),
      shape,
      offset,
      sorted(initializer),
      sorted(constraint),
    ]),
    state?.parameters.map(({ name, shape, offset, initializer, momentum }) => [
      comparableName(name),
      shape,
      offset,
      sorted(initializer),
      momentum,
    ]),
  ]);
  return JSON.stringify(networks.toSorted(([a], [b]) => (a! < b! ? -1 : 1)));
}

function sorted(settings: object): [string, unknown][] {
  return Object.entries(settings).toSorted(([a], [b]) => (a < b ? -1 : 1));
}
