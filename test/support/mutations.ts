/** The property that every parser of files has: damage gives a refusal, or one result. */
import assert from 'node:assert/strict';
import { LockstepError } from '@lockstep/shared';
import fc from 'fast-check';
import { scaleRuns } from './form.ts';

/** Half of the changes are near the start, where formats have their sizes and counts. */
const place = fc.oneof(fc.noBias(fc.nat(127)), fc.noBias(fc.nat()));
const extremes = ['00000000', 'ffffffff', '7fffffff', 'ffffff7f', '0000', 'ffff'];
const someBytes = fc.oneof(
  { arbitrary: fc.noBias(fc.uint8Array({ minLength: 1, maxLength: 1 })), weight: 3 },
  fc.constantFrom(...extremes).map((hex): Uint8Array => Buffer.from(hex, 'hex')),
);
const kinds = ['replace', 'replace', 'replace', 'flip', 'flip', 'insert', 'remove', 'cut'] as const;
const mutation = fc.record({ kind: fc.constantFrom(...kinds), place, bytes: someBytes });
type Mutation = typeof mutation extends fc.Arbitrary<infer Value> ? Value : never;

function mutated(file: Buffer, { kind, place, bytes }: Mutation): Buffer {
  if (file.length === 0) return file;
  const at = place % file.length;
  const before = file.subarray(0, at);
  const after = file.subarray(at + bytes.length);
  switch (kind) {
    case 'replace':
      return Buffer.concat([before, bytes, after], file.length);
    case 'flip':
      return Buffer.concat([
        before,
        Buffer.of(file[at]! ^ (1 << (bytes[0]! % 8))),
        file.subarray(at + 1),
      ]);
    case 'insert':
      return Buffer.concat([before, bytes, file.subarray(at)]);
    case 'remove':
      return Buffer.concat([before, after]);
    case 'cut':
      return before;
  }
}

interface Options {
  /** The class of the errors that tell a user what is wrong with a file. */
  readonly Refusal?: abstract new (...parameters: never[]) => Error;
  /** The number of mutated files in the long form. */
  readonly runs?: number;
}

/**
 * Reads mutations of valid files twice. Both reads must give equal results, or the same refusal. Any
 * other error would reach the user as a stack trace.
 */
export async function checkMutations(
  validFiles: readonly Uint8Array[],
  read: (file: Buffer) => unknown,
  { Refusal = LockstepError, runs = 800 }: Options = {},
): Promise<void> {
  const outcomeOf = async (file: Buffer): Promise<unknown> => {
    try {
      return { result: await read(Buffer.from(file)) };
    } catch (error) {
      if (error instanceof Refusal) return { refusal: error.message };
      throw error;
    }
  };
  // A reader that refuses everything would pass.
  for (const file of validFiles) await read(Buffer.from(file));
  const property = fc.asyncProperty(
    fc.noBias(fc.nat(validFiles.length - 1)),
    fc.array(mutation, { minLength: 1, maxLength: 3 }),
    async (index, mutations) => {
      const file = mutations.reduce<Buffer>(mutated, Buffer.from(validFiles[index]!));
      assert.deepEqual(await outcomeOf(file), await outcomeOf(file));
    },
  );
  await fc.assert(property, { numRuns: scaleRuns(runs) });
}
