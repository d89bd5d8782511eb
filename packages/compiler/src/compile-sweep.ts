import { framePointer, type Sweep } from './ir/kernel.ts';
import { allocateBlock } from './passes/registers.ts';
import { writeNeonSweep } from './targets/arm64-sweep.ts';
import type { CallingConvention } from './targets/assembler.ts';
import { createCode } from './targets/code.ts';
import { type InstructionSet, targets } from './targets/index.ts';
import { sweepRegisters, writeAvx2Sweep } from './targets/x64-sweep.ts';

/** Compiles a function of C. Its argument lists a positive multiple of 8 elements, and the pointers. */
export function compileSweep(sweep: Sweep, set: InstructionSet, abi: CallingConvention) {
  if (sweep !== 'squares') {
    const block = { ...sweep, kind: 'block', totals: 0, keepsTotals: false } as const;
    const instructions = allocateBlock(block, { ...targets[set](abi), registers: sweepRegisters });
    if (instructions.some((each) => 'access' in each && each.access.pointer === framePointer))
      throw new Error('a sweep has no frame, so its values must fit the registers');
    sweep = { ...sweep, instructions };
  }
  const code = createCode();
  (set === 'neon' ? writeNeonSweep : writeAvx2Sweep)(code, sweep, abi);
  code.placeConstants();
  return code.bytes();
}
