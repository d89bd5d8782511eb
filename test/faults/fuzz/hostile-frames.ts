/**
 * Hostile messages, by seed: valid ones with something wrong in their values, their structure,
 * their msgpack or their frames.
 *
 * Not responsible for: what must become of them (`frames.test.ts`).
 */
import { cut, encode, type Message, protocolVersion } from '@lockstep/shared';
import { Packr } from 'msgpackr';

/** Random numbers in [0, 1) that a seed decides: mulberry32 (Tommy Ettinger, 2017). */
export interface Chance {
  next(): number;
  below(count: number): number;
  of<T>(choices: readonly T[]): T;
}

export function chance(seed: number): Chance {
  let state = seed >>> 0;
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  const below = (count: number): number => Math.floor(next() * count);
  return { next, below, of: (choices) => choices[below(choices.length)]! };
}

const packr = new Packr({ useRecords: false });
type Fields = Record<string, unknown>;

/**
 * A text that marks a place in a message, where lists within lists are put, deeper than a packer
 * could write them.
 */
const nestedHere = 'NEST';
const marked = Buffer.from([0xa4, ...Buffer.from(nestedHere)]);

function packed(value: unknown, by: Chance): Uint8Array {
  const bytes = Buffer.from(packr.pack(value));
  const at = bytes.indexOf(marked);
  if (at < 0) return bytes;
  const depth = by.of([10, 1000, 3000, 6000]);
  return Buffer.concat([
    bytes.subarray(0, at),
    Buffer.alloc(depth, 0x91),
    Buffer.of(0),
    bytes.subarray(at + marked.length),
  ]);
}

/** Values that nobody should send where a number, a name or a list is wanted. */
function hostileValue(by: Chance): unknown {
  return by.of<() => unknown>([
    () => by.of([-1, 0.5, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 2 ** 53, 1e308, NaN, Infinity, -0]),
    () =>
      by.of([
        '',
        '\0',
        '\n\u001b[2J',
        '../../etc/passwd',
        '__proto__',
        'constructor',
        'x'.repeat(by.of([128, 129, 2000, 2001])),
      ]),
    () => by.of([null, undefined, true, [], {}, new Uint8Array(8)]),
    () => Array.from({ length: by.of([1, 3, 4096, 4097]) }, () => by.of([0, 1, 'g'])),
    () =>
      Object.fromEntries(
        Array.from({ length: by.of([1, 3, 300]) }, (_, index) => [
          `${'k'.repeat(by.below(130))}${index}`,
          index,
        ]),
      ),
    () => nestedHere,
  ])();
}

/** Changes one value, anywhere in the message. */
function spoil(value: unknown, by: Chance): unknown {
  if (typeof value !== 'object' || value === null || by.next() < 0.15) return hostileValue(by);
  if (Array.isArray(value)) {
    const copy = [...value] as unknown[];
    const at = by.below(copy.length + 1);
    if (at === copy.length)
      return by.next() < 0.5 ? [...copy, copy[0]] : Array.from({ length: 4096 }, () => copy[0]);
    copy[at] = spoil(copy[at], by);
    return copy;
  }
  const copy = { ...value } as Fields;
  const keys = Object.keys(copy).filter((key) => key !== 'type');
  const key =
    by.next() < 0.1 || keys.length === 0 ? by.of(['extra', '__proto__', 'toString']) : by.of(keys);
  if (by.next() < 0.15) delete copy[key];
  else
    Object.defineProperty(copy, key, {
      value: spoil(copy[key], by),
      enumerable: true,
      configurable: true,
      writable: true,
    });
  return copy;
}

/** Makes msgpack that claims more than it holds, or is nested beyond reason. */
function bomb(by: Chance): Uint8Array {
  const header = by.of([
    [0xdd, 0xff, 0xff, 0xff, 0xff],
    [0xdf, 0x7f, 0xff, 0xff, 0xff],
    [0xc6, 0xff, 0xff, 0xff, 0xff],
    [0xdc, 0xff, 0xff],
    [0x91],
  ]);
  return Uint8Array.from(
    { length: by.of([5, 300, 3000]) },
    (_, index) => header[index % header.length]!,
  );
}

/** Changes or cuts off bytes of a frame. */
function damaged(frame: Uint8Array, by: Chance): Uint8Array {
  if (by.next() < 0.3) return frame.subarray(0, by.below(frame.length + 1));
  const copy = Uint8Array.from(frame);
  for (let edits = 1 + by.below(4); edits > 0 && copy.length > 0; edits -= 1)
    copy[by.below(copy.length)] = by.below(256);
  return copy;
}

function withOddFrames(frames: readonly Uint8Array[], by: Chance): Uint8Array[] {
  const copy = [...frames];
  by.of([
    () => copy.splice(by.below(copy.length), 1),
    () => copy.push(new Uint8Array(by.of([0, 1, 1000, 300_000]))),
    () => copy.push(copy.shift()!),
    () => copy.splice(0, copy.length),
    () => copy.unshift(new Uint8Array(0)),
    () => (copy[by.below(copy.length)] = bomb(by)),
  ])();
  return copy;
}

/**
 * Packs a message's header as no encoder of ours would, with the long field apart where the type
 * has one.
 */
function packedAnyhow(message: Message, frames: readonly Uint8Array[], by: Chance): Uint8Array[] {
  const { manifests, outcomes, ...rest } = message as unknown as Fields;
  const long = manifests ?? outcomes;
  const spoiled = spoil(rest, by);
  const version = by.next() < 0.05 ? by.of([0, protocolVersion + 1, '4', NaN]) : protocolVersion;
  const apart = long === undefined ? [] : [packed(by.next() < 0.5 ? spoil(long, by) : long, by)];
  return [packed(by.next() < 0.03 ? spoiled : [version, spoiled], by), ...apart, ...frames];
}

/** Makes one hostile message, in pieces, from a valid one. A few are left valid. */
export function hostile(
  message: Message,
  frames: readonly Uint8Array[],
  by: Chance,
): readonly Uint8Array[] {
  const whole = (): Uint8Array[] => [...encode(message, frames)];
  const chosen = by.next();
  if (chosen < 0.05) return cut(whole());
  if (chosen < 0.65) return cut(packedAnyhow(message, frames, by));
  if (chosen < 0.85) {
    const all = whole();
    const at = by.below(all.length);
    all[at] = damaged(all[at]!, by);
    return cut(all);
  }
  if (chosen < 0.95) return cut(withOddFrames(whole(), by));
  return Array.from({ length: by.below(4) }, () =>
    Uint8Array.from({ length: by.below(200) }, () => by.below(256)),
  );
}
