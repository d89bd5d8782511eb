/**
 * Says once, in the log, which options would speed up a run that spends much of its time on the
 * network, and by how much.
 */
import { type Logger, meshRoundSeconds, wireBytes, type WireFormat } from '@lockstep/shared';
import type { Plan } from '../training/core/plan.ts';
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';

/** The traffic of a stretch of training. */
export interface Traffic {
  rounds: number;
  seconds: number;
  /** Of these, waiting for messages. */
  networkSeconds: number;
  /**
   * Bytes of messages that the coordinator sent, and received; in a loan, with those of the busiest
   * member.
   */
  sentBytes: number;
  receivedBytes: number;
}

/**
 * A run is judged by stretches of this length. Its first step, in which workers connect and
 * compile, is left out.
 */
const stretch = { seconds: 20, rounds: 3 };
/**
 * Share of the time on the network from which a run gets advice, and the least speed-up that is
 * worth it.
 */
const muchShare = 0.3;
const leastSpeedup = 1.1;
/**
 * Time of a round that fewer bytes would not save, and the fewest bytes of a round that take a link
 * longer than its latency.
 */
const tripSeconds = 0.003;
const leastRoundBytes = 256 * 1024;
/**
 * A mesh is this much slower than its bytes alone: the first segment of each exchange overlaps with
 * nothing.
 */
const meshOverhead = 1.25;

/** Creates the reporter. `ownHost`: the coordinator's host name; workers there use no network. */
export function createNetworkAdvice(ownHost: string, log: Logger): Callback {
  const none = (): Traffic => ({
    rounds: 0,
    seconds: 0,
    networkSeconds: 0,
    sentBytes: 0,
    receivedBytes: 0,
  });
  const hosts = new Map<string, string>();
  let traffic: Traffic | undefined;
  let plan: Plan;
  let hasAdvised = false;
  let isMesh = false;
  const onEvent = handleEvents({
    record({ entry }) {
      if (entry.event === 'worker-joined' && entry.host !== ownHost)
        hosts.set(entry.worker, entry.host);
      else if (entry.event === 'worker-left') hosts.delete(entry.worker);
      else if (entry.event === 'topology') isMesh = entry.way === 'replicas';
      else return;
      traffic = undefined;
    },
    'move-bytes'({ carrier, direction, bytes }) {
      if (traffic !== undefined && carrier === 'inline') traffic[`${direction}Bytes`] += bytes;
    },
    // A model that travels is neither samples nor gradients: the stretch begins anew.
    'time-transfer': () => void (traffic = undefined),
    'exchange-bytes'({ bytes }) {
      if (traffic === undefined) return;
      traffic.sentBytes += bytes;
      traffic.receivedBytes += bytes;
    },
    'time-round'({ seconds: parts }) {
      if (traffic === undefined) return;
      traffic.rounds += 1;
      traffic.seconds += Object.values(parts).reduce((sum, seconds) => sum + seconds, -parts.idle);
      traffic.networkSeconds += parts.wait;
    },
    'report-step'() {
      if (hasAdvised || hosts.size === 0) return;
      traffic ??= none();
      if (traffic.seconds < stretch.seconds || traffic.rounds < stretch.rounds) return;
      const advice = adviceFor({ ...plan, isMesh }, [...hosts.values()], traffic);
      if (advice !== undefined) log.info(advice);
      hasAdvised = advice !== undefined;
      traffic = undefined;
    },
  });
  return { onStart: (started) => void ({ plan } = started), onEvent };
}

/**
 * The settings that the advice depends on. `isMesh`: whether workers have replicas, so that only
 * gradients travel.
 */
type Setting = Pick<Plan, 'run' | 'auditRate'> & { readonly isMesh: boolean };

/**
 * An option, and the share of the bytes of gradients and weights (`tensors`) or of samples that it
 * leaves on the busiest link.
 */
interface Remedy {
  readonly words: string;
  readonly tensors?: number;
  readonly samples?: number;
  readonly isMesh?: true;
}

/**
 * Predicts what each option would gain, if the time on the network is that of the bytes on the
 * busiest link. Undefined if the run waits little, or no option helps. `hosts`: the host of each
 * worker that is not on the coordinator's.
 */
export function adviceFor(
  plan: Setting,
  hosts: readonly string[],
  traffic: Traffic,
): string | undefined {
  const { rounds, seconds, networkSeconds, sentBytes, receivedBytes } = traffic;
  const bytes = sentBytes + receivedBytes;
  if (networkSeconds < muchShare * seconds || bytes < rounds * leastRoundBytes) return undefined;
  const { gradient, weight } = bytesOfElement(plan.run.wire, plan.isMesh);
  // As many elements go out as come in. The rest is samples.
  const sampleShare = Math.max(0, sentBytes - (receivedBytes * weight) / gradient) / bytes;
  const linkSeconds = Math.max(0, networkSeconds - rounds * tripSeconds);
  const speedupOf = (remedies: readonly Remedy[]): number => {
    const left = (part: 'tensors' | 'samples'): number =>
      remedies.reduce((share, remedy) => share * (remedy[part] ?? 1), 1);
    const leastSeconds =
      plan.isMesh || remedies.some(({ isMesh }) => isMesh) ? rounds * meshRoundSeconds : 0;
    const leftSeconds = Math.max(
      leastSeconds,
      linkSeconds * ((1 - sampleShare) * left('tensors') + sampleShare * left('samples')),
    );
    return seconds / (seconds - linkSeconds + leftSeconds);
  };
  const helpful = remediesFor(plan, hosts).filter((remedy) => speedupOf([remedy]) >= leastSpeedup);
  if (helpful.length === 0) return undefined;
  const gains = helpful.map(
    (remedy) => `${speedupOf([remedy]).toFixed(1)} times with ${remedy.words}`,
  );
  if (helpful.length > 1) gains.push(`${speedupOf(helpful).toFixed(1)} times with these together`);
  const share = Math.round((100 * networkSeconds) / seconds);
  return `Training waits ${share} % of its time for the network. Predicted speed: ${gains.join('; ')} (docs/guides/clusters.md).`;
}

/**
 * Bytes that an element takes on its way in, and on its way out: between replicas, a sum of
 * gradients takes the place of the weights.
 */
function bytesOfElement(
  wire: WireFormat | undefined,
  isMesh: boolean,
): ReturnType<typeof wireBytes> {
  const { gradient, weight } = wireBytes(wire);
  return { gradient, weight: isMesh ? gradient : weight };
}

function remediesFor(
  { isMesh, auditRate, run: { wire = 'float32', privacy } }: Setting,
  hosts: readonly string[],
): Remedy[] {
  const hostCount = new Set(hosts).size;
  const bytesOf = (format: WireFormat): number =>
    bytesOfElement(format, isMesh).gradient + bytesOfElement(format, isMesh).weight;
  // One step at a time, since each costs precision.
  const shorter = wire === 'float32' || wire === 'bf16' ? 'bf16-both' : 'fp8-int8';
  const toMesh = {
    words: '--topology mesh (same weights, also on --resume)',
    tensors: meshOverhead / hostCount,
    isMesh: true,
  } as const;
  return [
    ...(isMesh || auditRate > 0 || privacy !== undefined ? [] : [toMesh]),
    {
      words: 'one worker a host, worker --processes 0 (same weights)',
      tensors: hostCount / hosts.length,
    },
    {
      words: `--wire ${shorter} (other weights, for a new run)`,
      tensors: bytesOf(shorter) / bytesOf(wire),
    },
    { words: 'a copy of the data on each host, worker --data (same weights)', samples: 0 },
  ];
}
