/** Measures how much of a run's time goes to the network, and how many bytes it moves. */
import type { Cluster, Traffic } from '../planning/advice/network.ts';
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';

/**
 * A run is judged by stretches of this length. Its first step, in which workers connect and
 * compile, is left out.
 */
const stretch = { seconds: 20, rounds: 3 };
/**
 * @param ownHost The coordinator's host name. Workers there use no network.
 * @param onMeasured Called after each stretch, until it returns true.
 */
export function measureTraffic(
  ownHost: string,
  onMeasured: (cluster: Cluster, traffic: Traffic) => boolean,
): Callback {
  const none = (): Traffic => ({
    rounds: 0,
    seconds: 0,
    networkSeconds: 0,
    sentBytes: 0,
    receivedBytes: 0,
  });
  const hosts = new Map<string, string>();
  let traffic: Traffic | undefined;
  let isDone = false;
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
      if (isDone || hosts.size === 0) return;
      traffic ??= none();
      if (traffic.seconds < stretch.seconds || traffic.rounds < stretch.rounds) return;
      isDone = onMeasured({ isMesh, hosts: [...hosts.values()] }, traffic);
      traffic = undefined;
    },
  });
  return { onEvent };
}
