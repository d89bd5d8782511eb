/** Sweeps in NEON. Arm's processors compute with denormals at full speed, so guards are left out. */
import type { Sweep } from '../ir/kernel.ts';
import { createArm64Encoder } from './arm64-encoder.ts';
import { createVectorWriter } from './arm64-vectors.ts';
import { counter, frame, spare, writeEntry } from './arm64.ts';
import type { Code } from './code.ts';

export function writeNeonSweep(code: Code, sweep: Sweep): void {
  const encoder = createArm64Encoder(code);
  const { registers, immediate, jump } = encoder;
  const write = createVectorWriter(encoder, {
    addressOf: ({ pointer, offset }) => [pointer, 4 * offset],
    inRegister: (base, bytes) => (immediate('addImmediate', spare, base, bytes), spare),
  });
  const [arrays, step, sums] = sweep === 'squares' ? [1, 8, [0, 1, 2, 3]] : [sweep.arrays, 4, []];
  writeEntry(code, encoder, () => {
    immediate('ldrX', counter, frame);
    for (let each = 0; each <= arrays; each += 1) immediate('ldrX', each, frame, 8 * (1 + each));
    for (const sum of sums) immediate('ldrQ', sum, 1, 16 * sum);
    const top = code.position();
    if (sweep !== 'squares') for (const each of sweep.instructions) write(each, false);
    for (const sum of sums) {
      immediate('ldrD', 4, 0, 8 * sum);
      registers('fcvtl', 4, 4);
      registers('fmlaPairs', sum, 4, 4);
    }
    for (let each = 0; each < arrays; each += 1) immediate('addImmediate', each, each, 4 * step);
    immediate('subsImmediate', counter, counter, step);
    jump('ne', top);
    for (const sum of sums) immediate('strQ', sum, 1, 16 * sum);
  });
}
