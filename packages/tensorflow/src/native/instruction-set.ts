/** What the processor offers to oneDNN, whose last bits differ with each instruction set. */
import { existsSync, readFileSync } from 'node:fs';

const processors = '/proc/cpuinfo';

/** The features of an x64 processor, as far as Linux reports them. */
function readProcessorFlags(): string[] {
  if (process.arch !== 'x64' || !existsSync(processors)) return [];
  return /^flags\s*:.*$/m.exec(readFileSync(processors, 'utf8'))?.[0].split(' ') ?? [];
}

/** From the widest on. */
const namesByFlag = { amx_tile: 'AMX', avx512f: 'AVX-512', avx2: 'AVX2', avx: 'AVX' };

/** Names the instruction set that TensorFlow computes with, for people. */
export function nameInstructionSet(environment: NodeJS.ProcessEnv = process.env): string {
  const limit = environment['ONEDNN_MAX_CPU_ISA'] || environment['DNNL_MAX_CPU_ISA'];
  if (limit) return limit.toUpperCase().slice(0, 64);
  const flags = readProcessorFlags();
  return Object.entries(namesByFlag).find(([flag]) => flags.includes(flag))?.[1] ?? process.arch;
}
