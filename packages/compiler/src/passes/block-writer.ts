/** Writes the instructions of a block for `unroll.ts`. Each result gets a new register, and nothing is loaded twice. */
import type { Access, Instruction } from '../ir/kernel.ts';
import type { Assignment } from '../ir/nest.ts';
import type { Formula } from '../graph/formula.ts';
import type { Fold } from './cycles.ts';

/** Elements that are computed side by side. For each pointer: where the first is, and how far apart they are. */
export interface Vector {
  readonly offsets: readonly number[];
  readonly strides: readonly number[];
  readonly count: number;
}

export type BlockWriter = ReturnType<typeof createBlockWriter>;

/** The first `totals` registers are taken. */
export function createBlockWriter(
  assignments: readonly Assignment[],
  totals: number,
  lanes: number,
) {
  const instructions: Instruction[] = [];
  const loaded = new Map<string | number, number>();
  const prefetched = new Set<string>();
  let registerCount = totals;

  function word(value: number): number {
    if (!loaded.has(value)) {
      loaded.set(value, registerCount);
      instructions.push({ op: 'word', to: registerCount++, from: [], word: value });
    }
    return loaded.get(value)!;
  }

  function load(given: Access): number {
    const isBroadcast = given.stride === 0 || given.count === 1;
    const access = isBroadcast ? { ...given, stride: 0, count: lanes } : given;
    const key = `${access.pointer} ${access.offset} ${access.count}`;
    if (!loaded.has(key)) {
      loaded.set(key, registerCount);
      instructions.push({ op: 'load', to: registerCount++, from: [], access });
    }
    return loaded.get(key)!;
  }

  /** Applies a formula to several vectors, step by step, so that their chains overlap. */
  function apply({ steps }: Formula, parameters: readonly number[][], result?: number): number[] {
    const registers: number[][] = [];
    for (const step of steps) {
      const compute = (_: number, vector: number): number => {
        if ('word' in step) return word(step.word);
        if ('parameter' in step) return parameters[step.parameter]![vector]!;
        const to = (step === steps.at(-1) ? result : undefined) ?? registerCount++;
        const from = step.operands.map((operand) => registers[operand]![vector]!);
        instructions.push({ op: step.primitive, to, from });
        return to;
      };
      registers.push(parameters[0]!.map(compute));
    }
    return registers.at(-1)!;
  }

  /** Returns the register of an assignment for each vector. `totalOf` gives that of a fold. */
  function evaluate(
    index: number,
    vectors: readonly Vector[],
    totalOf?: (fold: Fold, vector: number) => number,
    known: number[][] = [],
  ): number[] {
    const assignment = assignments[index]!;
    if (assignment.kind === 'apply') {
      const operandOf = (operand: number): number[] => evaluate(operand, vectors, totalOf, known);
      return (known[index] ??= apply(assignment.formula, assignment.operands.map(operandOf)));
    }
    return vectors.map(({ offsets, strides, count }, vector) => {
      if (assignment.kind === 'word') return word(assignment.word);
      if (assignment.kind === 'fold') return totalOf!(assignment, vector);
      const { pointer } = assignment;
      return load({ pointer, offset: offsets[pointer]!, stride: strides[pointer]!, count });
    });
  }

  return {
    instructions,
    word,
    load,
    evaluate,
    store: (access: Access, register: number): void =>
      void instructions.push({ op: 'store', from: [register], access }),
    /** Asks for the cache lines that lie so many elements behind those of some vectors. */
    prefetch(pointer: number, vectors: readonly Vector[], ahead: number): void {
      for (const { offsets } of vectors) {
        const offset = 16 * Math.floor(offsets[pointer]! / 16) + ahead;
        const [key, access] = [`${pointer} ${offset}`, { pointer, offset, stride: 1, count: 1 }];
        if (!prefetched.has(key)) instructions.push({ op: 'prefetch', from: [], access });
        prefetched.add(key);
      }
    },
    /** Takes one step of a fold, whose total is in this register. */
    update(total: number, { reducer, operands }: Fold, vector: Vector): void {
      const elements = operands.map((operand) => evaluate(operand, [vector]));
      apply(reducer.formula, [[total], ...elements], total);
    },
  };
}
