/** Sweeps in AVX2. They wait for memory or for the divider, so AVX-512 would gain little. */
import { wordOf } from '../graph/primitives.ts';
import type { Sweep, SweepBlock } from '../ir/kernel.ts';
import type { CallingConvention } from './assembler.ts';
import type { Code } from './code.ts';
import { createX64Encoder, rax, rbp, rbx } from './x64-encoder.ts';
import { avx2, createVectorWriter } from './x64-vectors.ts';
import { addressOf, at, pointers, writeEntry } from './x64.ts';

export const sweepRegisters = 13;
const [low, high, spare] = [13, 14, 15];
const inAllLanes = (word: number) => ({ constant: Array<number>(8).fill(word) });

export function writeAvx2Sweep(code: Code, sweep: Sweep, convention: CallingConvention): void {
  const encoder = createX64Encoder(code);
  const { scalar, vector, jump } = encoder;
  const write = createVectorWriter(encoder, addressOf, avx2);

  function writeInFloat64(op: string, to: number, from: readonly number[]): void {
    for (const half of [low, high]) {
      for (const [index, operand] of from.entries()) {
        const wide = index === 0 ? half : spare;
        if (half === high) vector('vextractf128', 256, operand, 0, wide, { immediate: 1 });
        vector('vcvtps2pd', 256, wide, 0, half === high ? wide : operand);
      }
      if (op === 'sqrt') vector('vsqrtpd', 256, half, 0, half);
      else vector(op === 'divide' ? 'vdivpd' : 'vmulpd', 256, half, half, spare);
      vector('vcvtpd2ps', 256, half, 0, half);
    }
    vector('vinsertf128', 256, to, low, high, { immediate: 1 });
  }

  function writeGuarded(block: SweepBlock, first = 0): void {
    const guard = block.guards[first];
    if (guard === undefined) return block.instructions.forEach(write);
    // Doubling drops the sign. After the addition, int32s are ordered by size, but zero comes last.
    vector('vmovups', 256, spare, 0, at(pointers[guard.array]!));
    vector('vpaddd', 256, spare, spare, spare);
    vector('vpaddd', 256, spare, spare, inAllLanes(2 ** 31 - 1));
    vector('vpcmpgtd', 256, spare, spare, inAllLanes(2 * wordOf(guard.below) + 2 ** 31 - 2));
    vector('vmovmskps', 256, rax, 0, spare);
    scalar('cmpImmediate', 32, 0, rax, 0xff);
    const isTiny = jump('ne');
    writeGuarded(block, first + 1);
    const end = jump('always');
    isTiny();
    for (const each of block.instructions)
      if (each.op !== 'multiply' && each.op !== 'divide' && each.op !== 'sqrt') write(each);
      else if (each.guard! < first) write(each);
      else writeInFloat64(each.op, each.to, each.from);
    end();
  }

  const [arrays, sums] = sweep === 'squares' ? [1, [0, 1]] : [sweep.arrays, []];
  writeEntry(code, encoder, convention, () => {
    for (const [index, each] of [rbx, ...pointers.slice(0, arrays + 1)].entries())
      scalar('load', 64, each, at(rbp, 8 * index));
    for (const sum of sums) vector('vmovups', 256, sum, 0, at(pointers[1]!, 32 * sum));
    const top = code.position();
    for (const each of pointers.slice(0, arrays)) scalar('prefetcht0', 32, 0, at(each, 2048));
    if (sweep !== 'squares') writeGuarded(sweep);
    for (const sum of sums) {
      vector('vcvtps2pd', 256, spare, 0, at(pointers[0]!, 16 * sum));
      vector('vmulpd', 256, spare, spare, spare);
      vector('vaddpd', 256, sum, sum, spare);
    }
    for (const each of pointers.slice(0, arrays)) scalar('addImmediate', 64, 0, each, 32);
    scalar('addImmediate', 64, 0, rbx, -8);
    jump('ne', top);
    for (const sum of sums) vector('vmovupsStore', 256, sum, 0, at(pointers[1]!, 32 * sum));
  });
}
