/** What can be done to a run under way: the verbs of fault plans, by name. */
import assert from 'node:assert/strict';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Program, within } from '../support/harness.ts';
import { freeze, thaw } from '../support/processes.ts';
import type { Faults } from '../support/proxy.ts';
import { fill } from '../support/small-disk.ts';
import { type Cluster, clockFileOf, type Place } from './cluster.ts';
import type { MessageType, FrameRule, Mangle } from './frame-link.ts';

/** What a fault happens to: a worker, by its name, or the coordinator. */
export type Target = string;
export const coordinator: Target = 'coordinator';

interface Done {
  readonly to: Target;
  /** Size of the fault: milliseconds, or bytes per second. */
  readonly value?: number;
}

type Action = (cluster: Cluster, done: Done) => Promise<void> | void;

export const actions = {
  kill: (cluster, { to }) => signal(cluster, to, 'SIGKILL'),
  terminate: (cluster, { to }) => signal(cluster, to, 'SIGTERM'),
  stop: (cluster, { to }) => freeze(programOf(cluster, to).child.pid!),
  continue: (cluster, { to }) => thaw(programOf(cluster, to).child.pid!),
  /** Starts a worker or the coordinator again after it has ended. */
  start: async (cluster, { to }) =>
    to === coordinator ? cluster.resume() : placeOf(cluster, to).start(),
  delay: (cluster, { to, value }) => setLink(cluster, to, { delayMs: value! }),
  throttle: (cluster, { to, value }) => setLink(cluster, to, { bytesPerSecond: value! }),
  /**
   * Holds back everything on a worker's link, and closes no connection. What was sent arrives when
   * this ends, as after a partition that heals.
   */
  silence: (cluster, { to }) => setLink(cluster, to, { frozen: true }),
  /** Loses everything that a worker sends: it hears the coordinator, and is not heard. */
  mute: (cluster, { to }) =>
    setLink(cluster, to, {
      change: (bytes, direction) => (direction === 'up' ? Buffer.alloc(0) : bytes),
    }),
  heal: (cluster, { to }) => setLink(cluster, to, {}),
  /** Resets every connection of a worker; new ones may follow at once. */
  reset: (cluster, { to }) => placeOf(cluster, to).bytes.cut(),
  /** Shifts the wall clocks of all processes from the true time, by milliseconds. */
  'shift clocks': (cluster, { value }) =>
    writeFile(clockFileOf(cluster.directory), `${value! < 0 ? '' : '+'}${value! / 1000}`),
  /** Does nothing, for a moment that is only waited for. */
  nothing: () => {},
  'fill disk': (cluster) => fill(fillerOf(cluster)),
  'empty disk': (cluster) => rm(fillerOf(cluster), { force: true }),
} as const satisfies Readonly<Record<string, Action>>;
export type ActionName = keyof typeof actions;

function setLink(cluster: Cluster, to: Target, faults: Faults): void {
  placeOf(cluster, to).bytes.set({ ...cluster.network.link, ...faults });
}

export function programOf(cluster: Cluster, to: Target): Program {
  const program = to === coordinator ? cluster.run : placeOf(cluster, to).worker;
  assert.ok(program !== undefined, `${to} was never started`);
  return program;
}

export function placeOf(cluster: Cluster, name: string): Place {
  const found = cluster.places.find((place) => place.name === name);
  assert.ok(found !== undefined, `there is no worker ${name}`);
  return found;
}

/**
 * Sends a signal that ends a program, and waits until it has ended. A process that is stopped hears
 * only SIGKILL.
 */
async function signal(cluster: Cluster, to: Target, name: NodeJS.Signals): Promise<void> {
  const program = programOf(cluster, to);
  program.child.kill(name);
  await within(program, `its end by ${name}`, program.exited);
}

function fillerOf({ directory }: Cluster): string {
  return join(directory, '..', 'filler');
}

/** Faults of single messages, by name: each gets a message and a function that sends one. */
export const mangles = {
  drop: () => {},
  duplicate: (frames, send) => {
    send(frames);
    send(frames);
  },
  /** Sends the message a second time, long after what it was about. */
  replay: (frames, send) => {
    send(frames);
    setTimeout(() => send(frames), 300);
  },
  /** Sends the message late, so that others may overtake it. */
  postpone: (frames, send) => void setTimeout(() => send(frames), 300),
  truncate: (frames, send) => send(frames.slice(0, -1)),
  /** Flips a bit of the last frame, which holds tensors where they travel in messages. */
  'flip a bit': (frames, send) => {
    const last = Buffer.from(frames.at(-1)!);
    last[last.length >> 1]! ^= 1;
    send([...frames.slice(0, -1), last]);
  },
  shorten: (frames, send) => send([...frames.slice(0, -1), frames.at(-1)!.subarray(4)]),
  garble: (frames, send) => send([Buffer.alloc(frames[0]!.length, 0xff), ...frames.slice(1)]),
} as const satisfies Readonly<Record<string, Mangle>>;
export type MangleName = keyof typeof mangles;

/**
 * Makes a rule for a link that does something to messages of a type, from the `nth` on, and to
 * `times` of them.
 */
export function ruleOf(type: MessageType, name: MangleName, nth: number, times = 1): FrameRule {
  return { type, nth, times, mangle: mangles[name], done: 0 };
}
