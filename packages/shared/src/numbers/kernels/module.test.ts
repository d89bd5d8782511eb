/** Memories of the kernels: bounded, fixed, and refused in a sentence. */
import assert from 'node:assert/strict';
import { totalmem } from 'node:os';
import { describe, test } from 'node:test';
import v8 from 'node:v8';
import { LockstepError } from '../../program/errors.ts';
import { sumInto } from '../tensor/sum.ts';
import { compileKernels, createKernels } from './module.ts';
import { drawRows } from './noise.ts';
import { squaredNorm } from './sums.ts';
import { prepareUpdate } from './updates.ts';
import { createArenaFor } from './workspace.ts';

const fails =
  (code: string, pattern: RegExp) =>
  (error: unknown): boolean =>
    error instanceof LockstepError && error.code === code && pattern.test(error.message);

/** Only touched pages are used, but Linux does not promise a process more than there is. */
const needsAddresses = { skip: totalmem() < 5 * 2 ** 30 && 'needs a machine with 5 GiB of memory' };

/** How many WebAssembly memories `run` makes. */
function countingMemories<T>(run: () => T): { made: T; count: number } {
  const engine = (
    globalThis as unknown as { WebAssembly: { Memory: new (...args: unknown[]) => object } }
  ).WebAssembly;
  const original = engine.Memory;
  let count = 0;
  engine.Memory = new Proxy(original, {
    construct(target, args) {
      count += 1;
      return new target(...(args as unknown[]));
    },
  });
  try {
    return { made: run(), count };
  } finally {
    engine.Memory = original;
  }
}

describe('wasm kernel memory', () => {
  test('does not grow over a thousand rounds, so views stay valid', () => {
    const length = 3 * 8192 + 5;
    const velocity = createArenaFor([length])(length);
    const weights = new Float32Array(length);
    const descent = {
      kernel: 'descendWithMomentum',
      constants: [1, 0, -1],
      limit: undefined,
    } as const;
    const { buffer, byteLength } = {
      buffer: velocity.buffer,
      byteLength: velocity.buffer.byteLength,
    };
    const gradients = [new Float32Array(length).fill(1), new Float32Array(length).fill(2)] as const;
    const rows = new Float32Array(3000);
    sumInto(gradients[0], [gradients[0], gradients[1]]);
    drawRows(rows, 'normal', 1500, { key: [0, 0], counter: [0, 0, 0] });
    const { made, count } = countingMemories(() => {
      for (let round = 0; round < 1000; round += 1) {
        sumInto(gradients[0], [gradients[0], gradients[1]]);
        assert.ok(squaredNorm(gradients[0]) > 0);
        drawRows(rows, 'normal', 1500, { key: [0, 0], counter: [round, 0, 0] });
        prepareUpdate(descent, [weights, gradients[0], velocity])(0, length);
      }
      return createArenaFor([1])(1);
    });
    assert.equal(count, 1, 'only the one made on purpose, which shows that memories are counted');
    assert.equal(made.length, 1);
    assert.equal(velocity.buffer, buffer);
    assert.equal(buffer.byteLength, byteLength);
    assert.ok(byteLength >= length * 4 && byteLength < length * 4 + 2 * 65_536);
    // 1 + 2, then 5, 7, ...: the sum of what was subtracted.
    assert.equal(weights.at(-1), -(1000 * 3 + (2 * (1000 * 1001)) / 2));
  });

  test('rejects more than 4 GiB and names the purpose', () => {
    assert.throws(
      () => createKernels(4.5 * 2 ** 30, 'A test'),
      fails('recipe-invalid', /^A test takes 4\.5 GiB, more than the limit of 4 GiB\. Make/),
    );
  });

  test('fits the largest allowed network with three optimizer slots', needsAddresses, () => {
    const lengths = Array<number>(3).fill(2 ** 28);
    const flats = lengths.map(createArenaFor(lengths));
    assert.equal(new Set(flats.map(({ buffer }) => buffer)).size, 1);
  });

  test('kernels can address the last bytes of 4 GiB', needsAddresses, () => {
    const { kernels, buffer } = createKernels(2 ** 32, 'A test');
    const target = 2 ** 32 - 64;
    const source = 2 ** 31 - 32;
    new Float32Array(buffer, target, 16).fill(1);
    new Float32Array(buffer, source, 16).fill(2);
    kernels.add(target, source, 16);
    assert.deepEqual(
      [...new Float32Array(buffer, target, 16)],
      Array.from({ length: 16 }, () => 3),
    );
  });

  test('reports insufficient system memory as the cause', () => {
    v8.setFlagsFromString('--wasm-max-mem-pages=100');
    try {
      assert.throws(
        () => createKernels(101 * 65_536, 'A test'),
        fails(
          'compute-failed',
          /^A test takes 0\.0 GiB, which this machine cannot allocate \(.+\)\. Free/,
        ),
      );
    } finally {
      v8.setFlagsFromString('--wasm-max-mem-pages=65536');
    }
  });

  test('reports an engine that rejects the kernels in one sentence', () => {
    assert.throws(
      () => compileKernels(Uint8Array.of(0, 1, 2)),
      fails('backend-unavailable', /needs WebAssembly with SIMD/),
    );
  });

  test('the arrays of arenas that are made in a row begin on different pages', () => {
    const starts = Array.from({ length: 9 }, () => createArenaFor([8])(8).byteOffset);
    assert.equal(new Set(starts.map((start) => Math.floor(start / 4096))).size, starts.length);
    assert.ok(starts.every((start) => start % 64 === 0));
  });
});
