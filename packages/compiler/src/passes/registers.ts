/**
 * Register allocation, block by block. A block has no branches, so it is known which value is needed
 * last: that one gives way when registers run out (Belady's rule). What came from memory is loaded
 * again, and any other value waits in the frame.
 */
import {
  type Access,
  type Block,
  framePointer,
  type Instruction,
  type Kernel,
} from '../ir/kernel.ts';
import type { Machine } from '../ir/machine.ts';
import { range } from '../graph/shape.ts';

export function allocateRegisters(kernel: Kernel, machine: Machine): Kernel {
  return kernel.map((statement) =>
    statement.kind === 'block'
      ? { ...statement, instructions: allocateBlock(statement, machine) }
      : { ...statement, body: allocateRegisters(statement.body, machine) },
  );
}

type Source = Extract<Instruction, { readonly op: 'word' | 'load' }>;

/** Spilled values lie in the frame from here on, behind the totals of a nest's folds. */
const firstSpill = 2048;

export function allocateBlock(
  { instructions, totals, keepsTotals }: Block,
  machine: Machine,
): Instruction[] {
  const allocated: Instruction[] = [];
  /** For each value, the positions at which it is still to be read, from the last on. */
  const uses: number[][] = [];
  for (let at = instructions.length - 1; at >= 0; at -= 1)
    for (const value of instructions[at]!.from) (uses[value] ??= []).push(at);
  const isPinned = (value: number): boolean => keepsTotals && value < totals;
  const isDead = (value: number): boolean => !isPinned(value) && !uses[value]?.length;
  /** The value in each register, or -1. */
  const holders = range(machine.registers).map((register) => (register < totals ? register : -1));
  /** How to get a value that is in no register. */
  const sources: Source[] = [];
  const spilled: number[] = [];

  /** Gives a value a register, and takes none from the values in `kept`. */
  function take(value: number, kept: readonly number[]): number {
    let register = holders.indexOf(-1);
    if (register === -1) {
      const nextUse = (each: number): number =>
        isPinned(each) || kept.includes(each) ? -1 : uses[each]!.at(-1)!;
      const evicted = holders.reduce((last, each) => (nextUse(each) > nextUse(last) ? each : last));
      if (nextUse(evicted) === -1) throw new Error('a tile leaves too few registers');
      register = holders.indexOf(evicted);
      if (sources[evicted] === undefined) spill(evicted, register);
    }
    holders[register] = value;
    return register;
  }

  function spill(value: number, register: number): void {
    const free = spilled.findIndex(isDead);
    const slot = free === -1 ? spilled.length : free;
    spilled[slot] = value;
    const offset = firstSpill + slot * machine.lanes;
    const access: Access = { pointer: framePointer, offset, stride: 1, count: machine.lanes };
    allocated.push({ op: 'store', from: [register], access });
    sources[value] = { op: 'load', to: value, from: [], access };
  }

  function fetch(value: number, kept: readonly number[]): number {
    if (holders.includes(value)) return holders.indexOf(value);
    const to = take(value, kept);
    allocated.push({ ...sources[value]!, to });
    return to;
  }

  /** Lets a multiply-add read a factor from memory, if nothing else reads it. */
  function withMemoryOperand(instruction: Instruction): Instruction {
    if (instruction.op !== 'fma' || instruction.to !== instruction.from[2]) return instruction;
    for (const factor of machine.hasBroadcastOperand ? [0, 1] : []) {
      const value = instruction.from[factor]!;
      const source = sources[value];
      if (source?.op !== 'load' || uses[value]!.length > 1 || holders.includes(value)) continue;
      const { access } = source;
      if (access.count < machine.lanes || ![0, 1].includes(access.stride)) continue;
      const from = [instruction.from[1 - factor]!];
      return { op: 'fmaFromMemory', to: instruction.to, from, access };
    }
    return instruction;
  }

  for (const given of instructions) {
    // A value from memory is loaded when it is first read.
    if ((given.op === 'word' || given.op === 'load') && !isPinned(given.to)) {
      sources[given.to] = given;
      continue;
    }
    const instruction = withMemoryOperand(given);
    const from = instruction.from.map((value) => fetch(value, instruction.from));
    for (const value of given.from) uses[value]!.pop();
    const freed = from.filter((register) => holders[register] !== -1 && isDead(holders[register]!));
    for (const register of freed) holders[register] = -1;
    if (!('to' in instruction)) allocated.push({ ...instruction, from });
    else {
      // The last operand of a multiply-add is the one that it overwrites.
      const to = isPinned(instruction.to)
        ? instruction.to
        : (freed.at(-1) ?? take(instruction.to, []));
      holders[to] = instruction.to;
      // Most instructions are multiply-adds, and V8 is slow to spread objects of many kinds.
      allocated.push(
        instruction.op === 'fma' ? { op: 'fma', to, from } : { ...instruction, from, to },
      );
    }
  }
  return allocated;
}
