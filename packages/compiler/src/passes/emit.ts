/** Writes a kernel as machine code. */
import type { Kernel } from '../ir/kernel.ts';
import type { Assembler } from '../targets/assembler.ts';

/** How many loops lie within one another. */
const nestingOf = (kernel: Kernel): number =>
  Math.max(
    0,
    ...kernel.map((each) =>
      each.kind === 'block' ? 0 : nestingOf(each.body) + Number(each.kind === 'loop'),
    ),
  );

export function emit(kernel: Kernel, pointerCount: number, assembler: Assembler): void {
  /** The elements by which each pointer is still to be moved. So a loop's way back joins the next step. */
  const owed = Array<number>(pointerCount).fill(0);
  const owe = (steps: readonly number[], times: number): void =>
    steps.forEach((step, pointer) => (owed[pointer]! += step * times));
  function settle(): void {
    owed.forEach((elements, pointer) => elements !== 0 && assembler.advance(pointer, 4 * elements));
    owed.fill(0);
  }
  const settled =
    (body: Kernel, steps: readonly number[] = []) =>
    (): void => {
      write(body);
      owe(steps, 1);
      settle();
    };

  function write(statements: Kernel): void {
    for (const statement of statements) {
      settle();
      if (statement.kind === 'block') statement.instructions.forEach(assembler.instruction);
      else if (statement.kind === 'lookup') assembler.lookUp(statement, settled(statement.body));
      else if (statement.kind === 'repeatable') assembler.repeatable(settled(statement.body));
      else {
        const { count, steps, body } = statement;
        assembler.repeat(count, nestingOf(body), settled(body, steps));
        owe(steps, -count);
      }
    }
  }
  assembler.kernel(pointerCount, () => write(kernel));
}
