/** The model of a checkpoint, once a worker has said how this release builds its networks. */
import { type Chunked, type Manifests, version } from '@lockstep/shared';
import { fitNetwork } from '../migrate/index.ts';
import { type Checkpoint, checkpointManifests } from '../storage/checkpoint/header.ts';
import { manifestKeyOf } from '../training/arithmetic/manifest-key.ts';
import { type Model, savedModel, type SavedNetwork } from '../training/arithmetic/model.ts';
import type { Start } from '../training/core/state.ts';

/**
 * What workers have to match. The layout of the networks and the bits are promised within a
 * release: after another's checkpoint, the first workers decide both.
 */
export function bindingsOf(checkpoint: Checkpoint): Pick<Start, 'manifestKey' | 'fingerprint'> {
  const { lockstepVersion, fingerprint } = checkpoint;
  if (lockstepVersion !== version) return {};
  return { manifestKey: manifestKeyOf(checkpointManifests(checkpoint)), fingerprint };
}

/**
 * Returns the networks of `restored` in the layout of `manifests`; undefined if they have it
 * already. `createInitial`: makes the model whose values stand for weights that were never stored.
 */
export function* fitModel(
  restored: Model,
  manifests: Manifests,
  createInitial: () => Chunked<Model>,
): Chunked<SavedNetwork[] | undefined> {
  const saved = savedModel(restored);
  const stored = Object.fromEntries(saved.map(({ name, manifest }) => [name, manifest]));
  if (manifestKeyOf(stored) === manifestKeyOf(manifests)) return undefined;
  const initial = savedModel(yield* createInitial());
  return saved.map((network, index) => fitNetwork(network, initial[index]!));
}
