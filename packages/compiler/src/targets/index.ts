import { neonTarget } from './arm64.ts';
import type { CallingConvention, Target } from './assembler.ts';
import { avx2Target, avx512Target } from './x64.ts';

/** The instruction sets that the compiler writes. */
export const targets = {
  avx512: avx512Target,
  avx2: avx2Target,
  neon: neonTarget,
} as const satisfies Record<string, (convention: CallingConvention) => Target>;

export type InstructionSet = keyof typeof targets;
