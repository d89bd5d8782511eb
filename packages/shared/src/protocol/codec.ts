/**
 * From messages to bytes and back: frame 0 is `[protocolVersion, message]` in msgpack. The fields of
 * WELCOME, READY, RESULT, REPORT and SLICES that may be long follow, each in a frame. The other frames
 * are the carrier's. Nothing that a peer sends passes this file unchecked.
 */
import { Packr, Unpackr } from 'msgpackr';
import { z } from 'zod';
import type { Manifests } from '../numbers/tensor/manifest.ts';
import { version } from '../program/version.ts';
import { type Draft, name, sentence } from './message-fields.ts';
import { type Message, protocolVersion } from './messages.ts';
import { framesOf, join } from './transport/pieces.ts';
import type { Frames, Pieces } from './transport/transport.ts';

/** Greatest size of a message's header. Headers hold names and numbers, never tensors. */
export const maximumHeaderBytes = 64 * 1024;

/**
 * Greatest size of the description of all networks (their manifests) in a message. A layer takes
 * about one KB. A worker refuses a recipe whose networks take more.
 */
export const maximumManifestsBytes = 16 * 1024 * 1024;
/**
 * Greatest size of the losses and metrics in a worker's answer. 1024 shards, each with 32 metrics
 * of the longest names, take 5 MiB.
 */
const maximumOutcomesBytes = 8 * 1024 * 1024;

/** Greatest size of the spec of a run's data in a WELCOME. */
export const maximumDataSpecBytes = 8 * 1024 * 1024;

/** Greatest size of a run's settings in a WELCOME. Most of it is for the names of classes. */
const maximumRunBytes = 16 * 1024 * 1024;

interface LongField {
  readonly field: string;
  readonly maximumBytes: number;
  /** Whether the field may be absent, and its frame too. No other frames follow it. */
  readonly isOptional?: true;
}

/**
 * Fields that are sent in a frame of their own, by message type: some options and recipes make them
 * too long for a header.
 */
const longFields: Readonly<Partial<Record<string, readonly LongField[]>>> = {
  welcome: [
    { field: 'run', maximumBytes: maximumRunBytes },
    { field: 'dataSpec', maximumBytes: maximumDataSpecBytes, isOptional: true },
  ],
  ready: [{ field: 'manifests', maximumBytes: maximumManifestsBytes }],
  result: [{ field: 'outcomes', maximumBytes: maximumOutcomesBytes }],
  report: [
    { field: 'later', maximumBytes: maximumOutcomesBytes, isOptional: true },
    { field: 'predictions', maximumBytes: maximumOutcomesBytes, isOptional: true },
  ],
  slices: [{ field: 'outcomes', maximumBytes: maximumOutcomesBytes }],
};

// The types of msgpackr do not know `skipValues`.
const options = { useRecords: false, skipValues: [undefined] };
const packr = new Packr(options);

export function encode(message: Draft<Message>, frames: Frames = []): Frames {
  // Undefined fields are not packed.
  const short: Record<string, unknown> = { ...message };
  const long: Uint8Array[] = [];
  let endsEarly = false;
  for (const { field, maximumBytes, isOptional } of longFields[message.type] ?? []) {
    if (isOptional && short[field] === undefined) endsEarly = true;
    else long.push(bounded(field, message.type, short[field], maximumBytes));
    short[field] = undefined;
  }
  const header = bounded('header', message.type, [protocolVersion, short], maximumHeaderBytes);
  return [header, ...long, ...(endsEarly ? [] : frames)];
}

function bounded(what: string, type: string, value: unknown, maximumBytes: number): Uint8Array {
  const bytes = packr.pack(value);
  if (bytes.length <= maximumBytes) return bytes;
  throw new Error(
    `The ${what} of a ${type} message has ${bytes.length} bytes, and the protocol's limit is ${maximumBytes}.`,
  );
}

/** The number of bytes that the description of the networks takes in a worker's READY message. */
export function manifestsBytes(manifests: Manifests): number {
  return packr.pack(manifests).length;
}

export type Decoded<M> =
  /** A valid message. `frames`: its tensors, each frame in pieces. */
  | { readonly ok: true; readonly message: M; readonly frames: readonly Pieces[] }
  /** A message that cannot be used. `otherRelease` is present if that is the cause. */
  | { readonly ok: false; readonly reason: string; readonly otherRelease?: OtherRelease };

/** What can be read in a message of any release, so that both sides can say what to install. */
interface OtherRelease {
  /** What the sender has: 'Lockstep 1.2.3' by its HELLO, else the version of its protocol. */
  readonly name: string;
  /** The host that a worker's HELLO names. */
  readonly host: string | undefined;
  /** The sentence of a coordinator's REFUSE, which names its release. */
  readonly refusal: string | undefined;
}

/** Undefined if nothing shows that the sender is of another release. */
function findOtherRelease(protocol: number, message: unknown): OtherRelease | undefined {
  const fields = Object(message) as Readonly<Record<string, unknown>>;
  const read = (type: string, field: string, schema: z.ZodString): string | undefined =>
    fields['type'] === type ? schema.safeParse(fields[field]).data : undefined;
  const release = read('hello', 'version', name);
  const isOther = release !== undefined && release !== version;
  if (!isOther && protocol === protocolVersion) return undefined;
  return {
    name: isOther ? `Lockstep ${release}` : `a Lockstep with protocol version ${protocol}`,
    host: read('hello', 'host', name),
    refusal: read('refuse', 'reason', sentence),
  };
}

/**
 * Decodes and checks a received message. Never throws: what a peer sends is not an error of this
 * program.
 */
export function decode<M>(schema: z.ZodType<M>, pieces: Pieces): Decoded<M> {
  const frames = framesOf(pieces);
  const header = frames[0]?.[0];
  if (header === undefined) return { ok: false, reason: 'no header frame' };
  // Only the first piece is read: a header with more pieces would exceed the limit anyway.
  if (header.length > maximumHeaderBytes)
    return { ok: false, reason: `a header of ${header.length} bytes` };
  const envelope = unpacked(header);
  if (envelope === undefined) return { ok: false, reason: 'a header that is not msgpack' };
  if (!Array.isArray(envelope) || envelope.length !== 2 || typeof envelope[0] !== 'number')
    return { ok: false, reason: 'a header that is not [version, message]' };
  const [protocol, message] = envelope as [number, unknown];
  const otherRelease = findOtherRelease(protocol, message);
  if (otherRelease !== undefined)
    return { ok: false, reason: `a message of ${otherRelease.name}`, otherRelease };
  const whole = withLongFields(message, frames);
  if (typeof whole === 'string') return { ok: false, reason: whole };
  const parsed = checked(compiledOnceBusy(schema), whole.message);
  if ('fault' in parsed)
    return { ok: false, reason: `a malformed message: ${parsed.fault}`.slice(0, 200) };
  return { ok: true, message: parsed.message, frames: frames.slice(whole.framesRead) };
}

/**
 * A schema is compiled after this many messages. Compiling makes validation three times as fast,
 * but costs as much as a few hundred validations.
 */
export const messagesBeforeCompiling = 100;
const uses = new WeakMap<z.ZodType, { count: number; schema: z.ZodType }>();

/**
 * Returns a schema as it is at first, and compiled into one function once many messages have been
 * checked with it.
 */
function compiledOnceBusy<M>(schema: z.ZodType<M>): z.ZodType<M> {
  let used = uses.get(schema);
  if (used === undefined) uses.set(schema, (used = { count: 0, schema }));
  if ((used.count += 1) === messagesBeforeCompiling) used.schema = z.compile(schema);
  return used.schema as z.ZodType<M>;
}

/**
 * Validates a message. Zod can itself throw, which is caught: on bytes in place of a list (it
 * cannot freeze them), and on nesting that overflows the stack.
 */
function checked<M>(schema: z.ZodType<M>, message: unknown): { message: M } | { fault: string } {
  try {
    const { data, error } = schema.safeParse(message);
    if (error === undefined) return { message: data };
    const issue = error.issues[0];
    return { fault: `${issue?.path.join('.') ?? ''} ${issue?.message ?? ''}` };
  } catch (error) {
    return { fault: (error as Error).message };
  }
}

/**
 * Puts the fields that have frames of their own back into the message. Returns a string if something
 * is wrong with one.
 */
function withLongFields(
  header: unknown,
  frames: readonly Pieces[],
): { message: unknown; framesRead: number } | string {
  const type: unknown = (header as { type?: unknown } | null | undefined)?.type;
  const long = typeof type === 'string' && Object.hasOwn(longFields, type) ? longFields[type]! : [];
  let message = header;
  let framesRead = 1;
  for (const { field, maximumBytes, isOptional } of long) {
    const pieces = frames[framesRead];
    if (pieces === undefined && isOptional) break;
    if (pieces === undefined) return `no frame with ${field}`;
    const frame = join(pieces);
    if (frame.length > maximumBytes) return `${field} of ${frame.length} bytes`;
    const value = unpacked(frame);
    if (value === undefined) return `${field} that are not msgpack`;
    message = { ...(message as object), [field]: value };
    framesRead += 1;
  }
  return { message, framesRead };
}

function unpacked(bytes: Uint8Array): unknown {
  try {
    // A fresh decoder each time: nothing that a peer sent can influence the next message.
    return new Unpackr({ useRecords: false, mapsAsObjects: true }).unpack(bytes);
  } catch {
    return undefined;
  }
}
