/** Describes the networks that a worker has built for a run, for its READY. */
import {
  LockstepError,
  type Manifests,
  manifestsBytes,
  maximumManifestsBytes,
  maximumSentence,
  type Reason,
  type RunSettings,
} from '@lockstep/shared';
import type { NetworkFacts } from '../../core/events.ts';
import type { Compute } from '../compute-interface.ts';

const noFingerprint = '0'.repeat(64);

export async function describeNetworks(
  compute: Compute,
  recipe: string,
  { generatesOnly, skipsFingerprint }: Pick<RunSettings, 'generatesOnly' | 'skipsFingerprint'> = {},
  warn: (sentence: string) => void = () => {},
): Promise<NetworkFacts> {
  checkSize(compute.manifests, recipe);
  if (generatesOnly) return { manifests: compute.manifests, fingerprint: noFingerprint };
  let remark: Reason | undefined;
  const fingerprint = skipsFingerprint
    ? noFingerprint
    : await compute.fingerprint((given) => (remark = given));
  const device = await compute.checkReplica?.(warn);
  return {
    manifests: compute.manifests,
    fingerprint,
    ...device,
    ...(compute.split && { split: compute.split }),
    ...(compute.usesOneThread?.() === true && { usesOneThread: true }),
    ...(remark && { remark: remark.reason.slice(0, maximumSentence) }),
    ...(remark?.parts && { parts: remark.parts }),
  };
}

function checkSize(manifests: Manifests, recipe: string): void {
  const bytes = manifestsBytes(manifests);
  if (bytes <= maximumManifestsBytes) return;
  const sizes = `${Math.ceil(bytes / 2 ** 20)} MiB, and the limit is ${maximumManifestsBytes / 2 ** 20} MiB`;
  throw new LockstepError(
    'recipe-invalid',
    `The serialized topology of recipe '${recipe}' is too large: it takes ${sizes}. Use fewer layers.`,
  );
}
