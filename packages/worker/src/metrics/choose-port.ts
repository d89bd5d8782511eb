import { flagOf, leavesHost } from '@lockstep/shared';
import { type Options, optionTable } from '../options/option-table.ts';

/**
 * Chooses the port of a worker's metrics; undefined if it serves none. A worker with a GPU takes a
 * free one by default, unless its coordinator is on another host: Prometheus could not reach this
 * host's loopback address from there.
 */
export function choosePort(
  options: Pick<Options, 'connect' | 'metricsHost' | 'metricsPort' | 'metricsToken'>,
  hasGpu: boolean,
  warn: (sentence: string) => void,
): number | undefined {
  if (options.metricsPort !== undefined) return options.metricsPort;
  if (hasGpu && !leavesHost(options.connect)) return 0;
  const warnOf = (name: keyof Options): void =>
    warn(`${flagOf(name)} has no effect without --metrics-port.`);
  if (options.metricsHost !== optionTable.metricsHost.default) warnOf('metricsHost');
  if (options.metricsToken !== undefined) warnOf('metricsToken');
  return undefined;
}
