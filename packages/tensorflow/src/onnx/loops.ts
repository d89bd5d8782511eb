/**
 * Rolls up the loops of a trace: the steps of each `iterate` become one step, and tables of the
 * numbers in which they differ.
 */
import { isDeepStrictEqual } from 'node:util';
import { refuse } from './refuse.ts';
import { merge, StepNumber } from './sizes.ts';
import { type Constant, loopMark, type Operation, type Trace, type TracedTensor } from './trace.ts';

export interface Loop {
  readonly steps: number;
  /**
   * Each tensor of the state: before the loop, as a step gets it, as a step returns it, and after
   * the loop.
   */
  readonly state: readonly Readonly<Record<'first' | 'given' | 'next' | 'last', TracedTensor>>[];
  readonly body: readonly Operation[];
  /**
   * The constants that differ from step to step. The `values` of one are those of all steps, one
   * after the other.
   */
  readonly tables: readonly Constant[];
}

interface Step {
  readonly before: Operation['inputs'];
  readonly operations: readonly Operation[];
  readonly after: Operation['inputs'];
}

/**
 * The operations of a trace, with a `Loop` in place of all steps of each loop. Throws
 * `recipe-invalid` if steps are not alike.
 */
export function rollLoops({ operations, constants }: Trace): (Operation | Loop)[] {
  const rolled: (Operation | Loop)[] = [];
  let marks: number[] = [];
  for (const [index, operation] of operations.entries()) {
    if (operation.kernel !== loopMark) {
      if (marks.length === 0) rolled.push(operation);
      continue;
    }
    marks.push(index);
    if (operation.attributes['step'] !== operation.attributes['steps']) continue;
    const steps = marks.slice(1).map((end, step): Step => {
      const start = marks[step]!;
      return {
        before: operations[start]!.inputs,
        operations: operations.slice(start + 1, end),
        after: operations[end]!.inputs,
      };
    });
    rolled.push(loopOf(steps, constants));
    marks = [];
  }
  return rolled;
}

function unlike(difference: string): never {
  refuse(
    `the steps of iterate ${difference}`,
    'Let the steps differ only in values, replace iterate with a for loop',
  );
}

function loopOf(steps: readonly Step[], constants: Trace['constants']): Loop {
  const first = steps[0]!;
  const last = steps.at(-1)!;
  for (const [step, { operations }] of steps.entries())
    for (let index = 0; index < Math.max(operations.length, first.operations.length); index += 1) {
      const [expected = 'nothing', own = 'nothing'] = [
        first.operations[index]?.kernel,
        operations[index]?.kernel,
      ];
      if (own !== expected)
        unlike(`run different operations: step 0 has ${expected} where step ${step} has ${own}`);
    }
  const { inBody, tables } = bodyNames(steps, constants);
  const body = first.operations.map(({ kernel, inputs, results }, index): Operation => {
    const calls = steps.map(({ operations }) => operations[index]!);
    const fail = (): never => unlike(`call ${kernel} with different shapes or settings`);
    const shapesOf = (call: Operation): unknown => [
      Object.keys(call.inputs),
      call.results.map(({ dtype, shape }) => [dtype, shape]),
    ];
    if (!calls.every((call) => isDeepStrictEqual(shapesOf(call), shapesOf(calls[0]!)))) fail();
    return {
      kernel,
      inputs: Object.fromEntries(
        Object.keys(inputs).map((name) => [name, inBody(calls.map((call) => call.inputs[name]))]),
      ),
      attributes: merge(
        calls.map(({ attributes }) => attributes),
        (numbers) => new StepNumber(numbers),
        fail,
      ),
      results,
    };
  });
  const state = Object.entries(first.before).map(([name, tensor]) => {
    const next = inBody(steps.map(({ after }) => after[name]));
    if (!hasOneType([tensor, next])) unlike(`change the shape or type of '${name}'`);
    return {
      first: tensor,
      given: { ...tensor, id: stateId(name) },
      next,
      last: last.after[name]!,
    };
  });
  return { steps: steps.length, state, body, tables };
}

const stateId = (name: string): string => `state ${name}`;

const hasOneType = (
  tensors: readonly (TracedTensor | undefined)[],
): tensors is readonly TracedTensor[] =>
  tensors.every(
    (each) =>
      each !== undefined &&
      each.dtype === tensors[0]!.dtype &&
      isDeepStrictEqual(each.shape, tensors[0]!.shape),
  );

/**
 * Names the tensors of a loop's body. Its `inBody` gets what each step has in one place, and
 * returns the tensor that stands for all of these.
 */
function bodyNames(steps: readonly Step[], constants: Trace['constants']) {
  const tables: Constant[] = [];
  /** For each step, the positions of its own results. */
  const positions = steps.map(
    ({ operations }) =>
      new Map(operations.flatMap(({ results }) => results).map(({ id }, at) => [id, at])),
  );
  const inBody = (uses: readonly (TracedTensor | undefined)[]): TracedTensor => {
    if (!hasOneType(uses)) return unlike('compute with tensors of different shapes or types');
    const first = uses[0]!;
    const position = positions[0]!.get(first.id);
    const isOwn =
      position !== undefined && uses.every(({ id }, step) => positions[step]!.get(id) === position);
    const isFromOutside = position === undefined && uses.every(({ id }) => id === first.id);
    if (isOwn || isFromOutside) return first;
    const name = Object.keys(steps[0]!.before).find((each) =>
      uses.every(({ id }, step) => steps[step]!.before[each]?.id === id),
    );
    if (name !== undefined) return { ...first, id: stateId(name) };
    const id = `table ${tables.length}`;
    const rows = uses.map((use) => ({
      ...(constants.get(use.id) ?? unlike('take different tensors from outside the loop')),
      id,
    }));
    if (rows.every((row) => isDeepStrictEqual(row, rows[0]))) return first;
    tables.push(tableOf(rows));
    return { ...first, id };
  };
  return { inBody, tables };
}

function tableOf(rows: readonly Constant[]): Constant {
  const fail = (): never =>
    unlike('have constants that change both with the step and with the batch size');
  if (rows.every((row) => 'fill' in row))
    return merge(rows, (numbers) => new StepNumber(numbers), fail);
  const values = rows.flatMap((row) => ('values' in row ? [...row.values] : fail()));
  return {
    ...rows[0]!,
    values: (rows[0]!.dtype === 'float32' ? Float32Array : Int32Array).from(values),
  };
}
