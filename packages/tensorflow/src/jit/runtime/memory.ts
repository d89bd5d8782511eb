/** The memory of generated code: for the code itself, and for what it computes. */
import {
  LockstepError,
  memoryBytes,
  msg,
  option,
  sizeText,
  type UserMessage,
} from '@lockstep/shared';
import type { SystemCalls } from './system-calls.ts';

export interface Mapping {
  readonly address: number;
  readonly bytes: number;
  readonly release: () => void;
}

/** The advice for a shard that is too large. */
export const smallerShards = (): UserMessage =>
  msg`Use more ${option('shards')}, a lower ${option('batchSize')} or smaller networks`;

function allocate(calls: SystemCalls, bytes: number): Mapping {
  // Linux would promise more than it has, and kill the process when it is used.
  const canFit = bytes <= memoryBytes();
  const address = canFit ? calls.allocate(bytes) : undefined;
  if (address === undefined)
    throw new LockstepError(
      canFit ? 'compute-failed' : 'backend-unavailable',
      msg`A shard (micro-batch) needs ${sizeText(bytes)} of memory, which this machine cannot allocate. ${smallerShards()}.`,
    );
  return { address, bytes, release: () => calls.release(address, bytes) };
}

/** Copies code into memory, which becomes executable only once it is no longer writable. Undefined if that is forbidden. */
export function mapCode(calls: SystemCalls, code: Uint8Array): Mapping | undefined {
  const mapping = allocate(calls, code.length);
  calls.copy(mapping.address, calls.addressOf(code), code.length);
  if (calls.makeExecutable(mapping.address, mapping.bytes)) return mapping;
  mapping.release();
  return undefined;
}

const hugePageBytes = 2 ** 21;

/** The bytes that each loaded plan needs, and the memory that none of them is using. */
const needs = new Map<object, number>();
let spare: Mapping | undefined;

const largestNeed = (): number => Math.max(0, ...needs.values());

function dropSpareUnless(isKept: (bytes: number) => boolean): void {
  if (spare === undefined || isKept(spare.bytes)) return;
  spare.release();
  spare = undefined;
}

/**
 * Scratch memory for one plan. Nothing in it outlasts a run, so all plans of a process take turns in
 * the same, which is as large as the largest needs.
 */
export function reserveScratch(calls: SystemCalls, needed: number) {
  // A system may align such a size to its huge pages.
  const bytes = Math.max(1, Math.ceil(needed / hugePageBytes)) * hugePageBytes;
  const reservation = {
    /** The memory for one run, to be released after it. */
    take(): Mapping {
      dropSpareUnless((size) => size >= bytes);
      const mapping = spare ?? allocate(calls, bytes);
      spare = undefined;
      function release(): void {
        dropSpareUnless(() => false);
        spare = mapping;
        dropSpareUnless((size) => size <= largestNeed());
      }
      return { ...mapping, release };
    },
    close(): void {
      needs.delete(reservation);
      dropSpareUnless((size) => size <= largestNeed());
    },
  };
  needs.set(reservation, bytes);
  return reservation;
}
