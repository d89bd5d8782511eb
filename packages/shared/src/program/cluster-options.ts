/** Options that both programs have: a coordinator passes them on to the workers that it starts. */
import { real, refuseValue } from './option-table.ts';

/** The first and the last port of `--mesh-port`, which is one port or FIRST-LAST. */
export function portRange(ports: string): readonly [first: number, last: number] {
  const [first, last = first] = ports.split('-').map(Number) as [number, number?];
  return [first, last];
}

function checkPorts(flag: string, value: unknown): string {
  const text = String(value);
  const [first, last] = portRange(text);
  if (/^\d+(-\d+)?$/.test(text) && first >= 1 && first <= last && last <= 65_535) return text;
  return refuseValue(flag, 'a port from 1 to 65535, or a range such as 5600-5615', value);
}

export const meshPort = {
  defaultDescription: 'any free one',
  describe:
    'Port at which the other workers of a mesh connect to a worker, or FIRST-LAST for the first free one of these',
  placeholder: 'PORTS',
  check: checkPorts,
} as const;

/** Slurm and Kubernetes kill a process 30 seconds after SIGTERM, unless they are told otherwise. */
export const stopTimeout = {
  default: 25,
  describe:
    'Seconds that a stop waits for the round under way and for a lent model. Leave time for a checkpoint before the scheduler kills',
  check: real(0.1, 24 * 3600),
} as const;
