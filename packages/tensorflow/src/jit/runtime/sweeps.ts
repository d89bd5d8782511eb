/** Compiles the sweeps of `@lockstep/shared`: sums of gradients, norms and optimizers. */
import { cpus } from 'node:os';
import { compileSweep, type SweepBlock } from '@lockstep/compiler';
import { LockstepError, type Sweep, system, useSweepCompiler } from '@lockstep/shared';
import { mapCode } from './memory.ts';
import { findProcessor, type Processor, refuseExecutableMemory } from './processor.ts';

/** AMD's processors take hardly longer for denormals, and so are faster without a sweep's guards. */
const isSlowWithDenormals = (): boolean => cpus()[0]?.model.includes('AMD') !== true;

/** Turns the steps of a sweep into instructions for one vector. */
function lower({ arrays, steps, guards }: Sweep, lanes: number): SweepBlock {
  const instructions = steps.map((step, to): SweepBlock['instructions'][number] => {
    if (!('index' in step)) return { ...step, to };
    const { op, from, index } = step;
    const access =
      op === 'constant'
        ? { pointer: arrays, offset: index, stride: 0, count: lanes }
        : { pointer: index, offset: 0, stride: 1, count: lanes };
    return op === 'store' ? { op, from, access } : { op: 'load', from, to, access };
  });
  return { arrays, instructions, guards };
}

/** The code stays until the process ends: there are few sweeps, and any thread may be inside one. */
export function sweepCompilerFor(
  { calls, instructionSet }: Processor,
  isGuarded = isSlowWithDenormals(),
): (sweep: Sweep | 'squares') => number {
  // A processor with AVX-512 runs sweeps in AVX2.
  const lanes = instructionSet === 'neon' ? 4 : 8;
  return (sweep) => {
    const lowered =
      sweep === 'squares' ? sweep : lower(isGuarded ? sweep : { ...sweep, guards: [] }, lanes);
    const code = compileSweep(lowered, instructionSet, system.api);
    return (mapCode(calls, code) ?? refuseExecutableMemory()).address;
  };
}

let isPossible = true;
/** The addresses of compiled sweeps, by name: a script may train many times. */
const compiled = new Map<string, number>();

/**
 * Has this process run sweeps as machine code, each compiled when it is first needed. If the machine
 * cannot, `tell` is told once, and WebAssembly gives the same bits.
 */
export function compileUpdates(tell: (sentence: string) => void): void {
  useSweepCompiler((sweep) => {
    const name = sweep === 'squares' ? sweep : sweep.name;
    try {
      if (isPossible && !compiled.has(name))
        compiled.set(name, sweepCompilerFor(findProcessor())(sweep));
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      isPossible = false;
      tell(`Sums and optimizers run in WebAssembly, which is slower. ${error.message}`);
    }
    return compiled.get(name);
  });
}
