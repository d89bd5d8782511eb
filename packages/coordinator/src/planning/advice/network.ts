/** The finding of a run that waits for the network, with the speed that options would gain. Pure. */
import { meshRoundSeconds, type RunSettings, wireBytes, type WireFormat } from '@lockstep/shared';
import { type Advice, formatFlags } from '../../options/advice.ts';
import type { Finding, Remedy } from './advise.ts';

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

/** How the workers of a run are connected. */
export interface Cluster {
  /** Whether workers have replicas, so that only gradients travel. */
  readonly isMesh: boolean;
  /** The host of each worker that is not on the coordinator's. */
  readonly hosts: readonly string[];
}

interface Setting extends Cluster {
  readonly run: Pick<RunSettings, 'wire' | 'privacy'>;
  readonly auditRate: number;
}

/**
 * An option, and the share of the bytes of gradients and weights (`tensors`) or of samples that it
 * leaves on the busiest link.
 */
interface Saving {
  readonly words: string;
  /** The coordinator's flags. Absent for those of workers, which the planner cannot try. */
  readonly add?: Advice['add'];
  readonly tensors?: number;
  readonly samples?: number;
  readonly isMesh?: true;
}

/**
 * Predicts what each option would gain, if the time on the network is that of the bytes on the
 * busiest link. Undefined if the run waits little, or no option helps.
 */
export function findSlowNetwork(plan: Setting, traffic: Traffic): Finding | undefined {
  const { rounds, seconds, networkSeconds, sentBytes, receivedBytes } = traffic;
  const bytes = sentBytes + receivedBytes;
  if (networkSeconds < muchShare * seconds || bytes < rounds * leastRoundBytes) return undefined;
  const { gradient, weight } = bytesOfElement(plan.run.wire, plan.isMesh);
  // As many elements go out as come in. The rest is samples.
  const sampleShare = Math.max(0, sentBytes - (receivedBytes * weight) / gradient) / bytes;
  const linkSeconds = Math.max(0, networkSeconds - rounds * tripSeconds);
  const speedupOf = (savings: readonly Saving[]): number => {
    const left = (part: 'tensors' | 'samples'): number =>
      savings.reduce((share, saving) => share * (saving[part] ?? 1), 1);
    const leastSeconds =
      plan.isMesh || savings.some(({ isMesh }) => isMesh) ? rounds * meshRoundSeconds : 0;
    const leftSeconds = Math.max(
      leastSeconds,
      linkSeconds * ((1 - sampleShare) * left('tensors') + sampleShare * left('samples')),
    );
    return seconds / (seconds - linkSeconds + leftSeconds);
  };
  const helpful = listSavings(plan).filter((saving) => speedupOf([saving]) >= leastSpeedup);
  if (helpful.length === 0) return undefined;
  const facts = `Training waits ${Math.round((100 * networkSeconds) / seconds)} % of its time for the network.`;
  const ofWorkers = helpful.filter(({ add }) => add === undefined);
  const describe = (chosen: readonly Saving[]): string => {
    const savings = [...chosen, ...ofWorkers];
    const gains = savings.map((saving) => {
      const flags = saving.add === undefined ? '' : `${formatFlags(saving.add)} `;
      return `${speedupOf([saving]).toFixed(1)} times with ${flags}${saving.words}`;
    });
    if (savings.length > 1)
      gains.push(`${speedupOf(savings).toFixed(1)} times with these together`);
    return gains.length === 0
      ? facts
      : `${facts} Predicted speed: ${gains.join('; ')} (docs/guides/clusters.md).`;
  };
  // All flags of the coordinator are tried together, and then each alone.
  const own = helpful.filter(({ add }) => add !== undefined);
  const choices = [...(own.length > 1 ? [own] : []), ...own.map((saving) => [saving])];
  const remedies = choices.map((chosen): Remedy => ({
    add: Object.assign({}, ...chosen.map(({ add }) => add)) as Advice['add'],
    describe: () => describe(chosen),
  }));
  return { topic: 'slow-network', problem: describe([]), remedies };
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

function listSavings({
  hosts,
  isMesh,
  auditRate,
  run: { wire = 'float32', privacy },
}: Setting): Saving[] {
  const hostCount = new Set(hosts).size;
  const bytesOf = (format: WireFormat): number =>
    bytesOfElement(format, isMesh).gradient + bytesOfElement(format, isMesh).weight;
  // One step at a time, since each costs precision.
  const shorter = wire === 'float32' || wire === 'bf16' ? 'bf16-both' : 'fp8-int8';
  const toMesh = {
    words: '(same weights, also on --resume)',
    add: { topology: 'mesh' },
    tensors: meshOverhead / hostCount,
    isMesh: true,
  } as const;
  return [
    ...(isMesh || auditRate > 0 || privacy !== undefined ? [] : [toMesh]),
    {
      words: 'one worker per host, worker --processes 0 (same weights)',
      tensors: hostCount / hosts.length,
    },
    {
      words: '(other weights, for a new run)',
      add: { wire: shorter },
      tensors: bytesOf(shorter) / bytesOf(wire),
    },
    { words: 'a copy of the data on each host, worker --data (same weights)', samples: 0 },
  ];
}
