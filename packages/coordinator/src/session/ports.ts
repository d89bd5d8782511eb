/**
 * The ports of runs that share a machine. The Prometheus of deploy/ watches the same range of metrics
 * ports.
 */
import { createServer } from 'node:net';
import { LockstepError, msg, option, type UserMessage } from '@lockstep/shared';
import { type Options, optionTable } from '../options/option-table.ts';
import type { RunRequest } from '../planning/request.ts';
import { workerCommandFor } from '../machine/worker-command.ts';

/** One run for each GPU of a large machine. */
const mostRuns = 8;
const { hostname: defaultHost, port: firstBindPort } = new URL(optionTable.bind.default);

const range = (first: number, step: number): number[] =>
  Array.from({ length: mostRuns }, (_, index) => first + step * index);

export const metricsPorts: readonly number[] = range(optionTable.metricsPort.default, 1);
/** Every other port, since `--encrypt control` also takes the next one. */
const bindPorts = range(Number(firstBindPort), 2);

/** The addresses that a run tries, in order. */
export type PortChoices = { readonly [Name in 'bind' | 'metricsPort']: readonly Options[Name][] };

export function onlyGivenPorts({ bind, metricsPort }: Options): PortChoices {
  return { bind: [bind], metricsPort: [metricsPort] };
}

/**
 * With `--spawn`, a default port gives way to the next of its range. Without, workers that are
 * started by hand would join the wrong run.
 */
export function listPortChoices({ commandLine, origin, options }: RunRequest): PortChoices {
  // A run's own file has every option, given or not.
  const file = origin.base?.file.about === undefined ? origin.base?.file : undefined;
  const mayMove = (name: keyof PortChoices): boolean =>
    options.spawn &&
    options[name] === optionTable[name].default &&
    (commandLine.typed[name] ?? file?.[name]) === undefined;
  return {
    ...onlyGivenPorts(options),
    ...(mayMove('bind') && { bind: bindPorts.map((port) => `tcp://${defaultHost}:${port}`) }),
    // A reverse proxy knows one port only.
    ...(mayMove('metricsPort') &&
      options.metricsUrl === undefined && { metricsPort: metricsPorts }),
  };
}

/**
 * Opens the first of `addresses` that is free. If none is, throws the first one's `address-in-use`,
 * with the advice added.
 */
export async function openFirstFree<Address, Opened>(
  addresses: readonly Address[],
  open: (address: Address) => Promise<Opened>,
  advise: () => Promise<UserMessage>,
): Promise<Opened> {
  let first: LockstepError | undefined;
  for (const address of addresses) {
    try {
      return await open(address);
    } catch (error) {
      if (!(error instanceof LockstepError) || error.code !== 'address-in-use') throw error;
      first ??= error;
    }
  }
  const sentence = msg`${first!.structured} ${await advise()}`;
  throw new LockstepError('address-in-use', sentence, { cause: first });
}

/** Advice for a run whose `--bind` is taken: free ports, and the command of its workers. */
export async function adviseOnBind(
  options: Options,
  recipeFile: string | undefined,
): Promise<UserMessage> {
  const host = /^tcp:\/\/(.+):\d+$/.exec(options.bind)?.[1] ?? defaultHost;
  const port = await findFree(host, bindPorts);
  const bind = `tcp://${host}:${port ?? 0}`;
  const { metricsHost, metricsPort: own } = options;
  const metricsPort = (await findFree(metricsHost, [own, ...metricsPorts])) ?? 0;
  const ports = option(metricsPort === own ? { bind } : { bind, metricsPort });
  const workers =
    options.spawn || port === undefined
      ? ''
      : ` and start its workers with '${workerCommandFor(bind, options, recipeFile)}'`;
  return msg`For one more run, use ${ports}${workers}.${metricsPort === own ? '' : warnIfUnwatched(metricsPort)}`;
}

/** Advice for a run whose `--metrics-port` is taken. */
export async function adviseOnMetricsPort({ metricsHost }: Options): Promise<UserMessage> {
  const metricsPort = (await findFree(metricsHost, metricsPorts)) ?? 0;
  return msg`For one more run, use ${option({ metricsPort })}.${warnIfUnwatched(metricsPort)}`;
}

function warnIfUnwatched(metricsPort: number): string {
  return metricsPorts.includes(metricsPort)
    ? ''
    : ` Prometheus will not see that run: the ports that it watches, ${metricsPorts[0]} to ${metricsPorts.at(-1)}, are all taken.`;
}

/** The first of these ports on which this process could listen just now. */
async function findFree(host: string, ports: readonly number[]): Promise<number | undefined> {
  const address = host === '*' ? '0.0.0.0' : host.replace(/^\[|\]$/g, '');
  for (const port of ports) {
    const isFree = await new Promise<boolean>((resolve) => {
      const server = createServer((socket) => socket.destroy());
      server.once('error', () => resolve(false));
      server.listen({ host: address, port, exclusive: true }, () =>
        server.close(() => resolve(true)),
      );
    });
    if (isFree) return port;
  }
  return undefined;
}
