/**
 * A checkpoint as files of bytes: `checkpoint.json`, and a float32 file for each array, such as
 * `generator.weights.bin`. Pure.
 */
import { join } from 'node:path';
import { flatFromLittleEndian, littleEndianBytes, sha256 } from '@lockstep/shared';
import {
  type Checkpoint,
  type CheckpointNetwork,
  encodeHeader,
  formatVersion,
  type Header,
  headerFileName,
  invalid,
} from './header.ts';

/** The files of a checkpoint by their names, with checkpoint.json last. */
export type CheckpointFiles = ReadonlyMap<string, Uint8Array>;

export interface EncodedCheckpoint {
  /**
   * The contents of all files but checkpoint.json, by file name. They share memory with the
   * checkpoint.
   */
  readonly flats: ReadonlyMap<string, Uint8Array>;
  /**
   * Makes the bytes of checkpoint.json. `hashes`: the SHA-256 of each file in `flats`, in their
   * order.
   */
  headerOf(hashes: readonly string[]): Uint8Array;
}

/**
 * The files of a checkpoint. Throws a plain Error if an array has another length than the manifest
 * says, or a number is not finite.
 */
export function encodeCheckpoint(checkpoint: Checkpoint): EncodedCheckpoint {
  const { networks, partial, cursor, roundsIntoStep, run, ...rest } = checkpoint;
  const bases =
    run.bases && Object.entries(run.bases).map(([name, { sha256 }]) => [name, { sha256 }] as const);
  const { phase, repetition } = cursor;
  // A step begins with a later phase if the first ones do not run in it.
  if (roundsIntoStep === 0 ? repetition > 0 : phase === 0 && repetition === 0)
    throw new Error(
      `a checkpoint cannot be written: its position is inconsistent, with ${roundsIntoStep} rounds into the step, but phase ${phase}, repetition ${repetition}`,
    );
  const flats = new Map<string, Uint8Array>();
  const header: Omit<Header, 'files'> = {
    formatVersion,
    ...rest,
    // The settings of a recipe (`given`) are in config.json; its hash covers them.
    run: {
      ...run,
      recipe: { name: run.recipe.name, hash: run.recipe.hash },
      ...(bases && { bases: Object.fromEntries(bases) }),
    },
    cursor,
    roundsIntoStep,
    partial: throughJson(partial) as Header['partial'],
    networks: networks.map((network, index) => describeNetwork(network, index, flats)),
  };
  const filesOf = (hashes: readonly string[]): Header['files'] =>
    Object.fromEntries(
      [...flats].map(([name, { byteLength }], index) => [
        name,
        { length: byteLength, sha256: hashes[index]! },
      ]),
    );
  return { flats, headerOf: (hashes) => encodeHeader({ ...header, files: filesOf(hashes) }) };
}

/**
 * Makes a checkpoint from the bytes of the files that `header.files` lists. Throws `resume-invalid`
 * if a length or hash is wrong.
 */
export function decodeCheckpoint(
  header: Header,
  files: ReadonlyMap<string, Uint8Array>,
  directory: string,
): Checkpoint {
  for (const [name, expected] of Object.entries(header.files)) {
    const bytes = files.get(name);
    const path = join(directory, name);
    if (bytes === undefined) throw invalid(path, 'is missing');
    if (bytes.byteLength !== expected.length)
      throw invalid(path, wrongLength(bytes.byteLength, expected.length));
    if (sha256(bytes) !== expected.sha256) throw invalid(path, 'does not match its checksum');
  }
  const flatOf = (name: string, length: number): Float32Array => {
    const bytes = files.get(name);
    if (bytes?.byteLength !== length * 4)
      throw invalid(
        join(directory, headerFileName),
        `lists ${name} with a length that differs from its network's`,
      );
    return flatFromLittleEndian(bytes);
  };
  const { files: _files, formatVersion: _version, networks, ...rest } = header;
  const restored = networks.map(({ optimizer, weights, state, ...network }): CheckpointNetwork => {
    const { length, state: layout } = network.manifest;
    if ((state === undefined) !== (layout === undefined))
      throw invalid(
        join(directory, headerFileName),
        `does not name the file with the state of ${network.name}`,
      );
    return {
      ...network,
      weights: flatOf(weights, length),
      optimizer: {
        kind: optimizer.kind,
        slots: mapValues(optimizer.slots, (file) => flatOf(file, length)),
        scalars: mapValues(optimizer.scalars, (value) => (value === '-0' ? -0 : value)),
      },
      ...(state === undefined ? {} : { state: flatOf(state, layout!.length) }),
    };
  });
  return { ...rest, networks: restored };
}

export function wrongLength(found: number, expected: number): string {
  return `has ${found} bytes instead of ${expected}`;
}

/** Describes a network for checkpoint.json, and adds its arrays to `flats`, the files beside it. */
function describeNetwork(
  network: CheckpointNetwork,
  index: number,
  flats: Map<string, Uint8Array>,
): Header['networks'][number] {
  const { name, version, manifest, weights, optimizer, state } = network;
  const add = (
    label: string,
    flat: Float32Array,
    { length } = manifest as { readonly length: number },
  ): string => {
    if (flat.length !== length)
      throw new Error(
        `a checkpoint cannot be written: ${name}'s ${label} has ${flat.length} elements, expected ${length}`,
      );
    const file = fileNameFor(
      [`${name}.${label}`, `network-${index}.${label}`, `flat-${flats.size}`],
      flats,
    );
    flats.set(file, littleEndianBytes(flat));
    return file;
  };
  return {
    name,
    version,
    // A topology may have undefined fields. JSON drops them here, so that the checked header is the
    // one on disk.
    manifest: throughJson(manifest) as Header['networks'][number]['manifest'],
    weights: add('weights', weights),
    optimizer: {
      kind: optimizer.kind,
      slots: mapValues(optimizer.slots, (slot, key) => add(`${optimizer.kind}-${key}`, slot)),
      scalars: mapValues(optimizer.scalars, (value) => (Object.is(value, -0) ? '-0' : value)),
    },
    ...(state === undefined ? {} : { state: add('state', state, manifest.state) }),
  };
}

/** The first of `names` that every file system takes and no other file has, case ignored. */
function fileNameFor(names: readonly string[], taken: ReadonlyMap<string, unknown>): string {
  const used = new Set([...taken.keys()].map((name) => name.toLowerCase()));
  const isFree = (name: string): boolean =>
    /^[A-Za-z0-9][A-Za-z0-9._-]{0,120}$/.test(name) && !used.has(`${name.toLowerCase()}.bin`);
  return `${names.find(isFree) ?? names.at(-1)!}.bin`;
}

function throughJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}

function mapValues<A, B>(
  record: Readonly<Record<string, A>>,
  map: (value: A, key: string) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
}
