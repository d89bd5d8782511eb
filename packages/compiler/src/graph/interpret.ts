/**
 * Computes a graph element by element, as plainly as possible. This is the definition of its result:
 * compiled code gives the same bits, on every processor and with any number of threads.
 */
import { evaluate } from './formula.ts';
import type { Graph } from './graph.ts';
import type { Node, NodeOf } from './node.ts';
import { primitives, wordOf } from './primitives.ts';
import { sizeOf, stridesOf, sumOf } from './shape.ts';

/** An index from the data lies outside its table. */
export class IndexOutOfRange extends Error {
  readonly operation: 'gather' | 'scatterAdd';
  readonly index: number;
  readonly height: number;

  constructor(operation: IndexOutOfRange['operation'], index: number, height: number) {
    super(`${operation}: index ${index} is out of range [0, ${height})`);
    this.operation = operation;
    this.index = index;
    this.height = height;
  }
}

type Words = Int32Array;

export function interpret(
  { nodes, outputs }: Graph,
  inputs: readonly Words[],
  computeExternal?: (id: number, operands: readonly Words[]) => Words,
): Words[] {
  const values = new Map<Node, Words>();
  const compute = (node: Node, operands: readonly Words[]): Words => {
    switch (node.kind) {
      case 'input':
        return inputs[node.index]!;
      case 'constant':
        return node.words;
      case 'map':
        return tabulate(node, (at) => evaluate(node.formula, elementsAt(operands, at)));
      case 'fold':
        return computeFold(node, operands);
      case 'reshape':
        return operands[0]!;
      case 'view':
        return computeView(node, operands[0]!);
      case 'concat':
        return computeConcat(node, operands);
      case 'gather':
        return computeGather(node, operands[0]!, operands[1]!);
      case 'scatterAdd':
        return computeScatterAdd(node, operands[0]!, operands[1]!);
      case 'external':
        return computeExternal!(node.id, operands);
    }
  };
  const valueOf = (node: Node): Words => values.get(node)!;
  for (const node of nodes) values.set(node, compute(node, node.operands.map(valueOf)));
  return outputs.map(valueOf);
}

const tabulate = ({ shape }: Node, elementAt: (at: number) => number): Words =>
  new Int32Array(sizeOf(shape)).map((_, at) => elementAt(at));

const elementsAt = (operands: readonly Words[], at: number): number[] =>
  operands.map((words) => words[at]!);

function computeFold(node: NodeOf<'fold'>, operands: readonly Words[]): Words {
  const { formula, initial } = node.reducer;
  const depth = operands[0]!.length / sizeOf(node.shape);
  return tabulate(node, (at) => {
    let total = wordOf(initial);
    for (let step = 0; step < depth; step += 1)
      total = evaluate(formula, [total, ...elementsAt(operands, at * depth + step)]);
    return total;
  });
}

function computeView(node: NodeOf<'view'>, source: Words): Words {
  const from = stridesOf(node.operands[0]!.shape);
  const to = stridesOf(node.shape);
  const first = sumOf(node.start.map((index, axis) => index * from[axis]!));
  return tabulate(node, (at) => {
    const moves = node.axes.map(({ size, source: axis, step }, own) => {
      const index = Math.floor(at / to[own]!) % size;
      return step === 0 ? 0 : index * step * from[axis]!;
    });
    return source[first + sumOf(moves)]!;
  });
}

function computeConcat({ shape, axis }: NodeOf<'concat'>, parts: readonly Words[]): Words {
  const result = new Int32Array(sizeOf(shape));
  const rows = sizeOf(shape.slice(0, axis));
  let end = 0;
  for (let row = 0; row < rows; row += 1)
    for (const part of parts) {
      const width = part.length / rows;
      result.set(part.subarray(row * width, (row + 1) * width), end);
      end += width;
    }
  return result;
}

function computeGather(node: Node, tables: Words, indices: Words): Words {
  const [, count, width] = node.shape as [number, number, number];
  const height = node.operands[0]!.shape[1]!;
  return tabulate(node, (at) => {
    const row = Math.floor(at / width);
    const index = indices[row]!;
    if (index < 0 || index >= height) throw new IndexOutOfRange('gather', index, height);
    return tables[(Math.floor(row / count) * height + index) * width + (at % width)]!;
  });
}

function computeScatterAdd(node: Node, rows: Words, indices: Words): Words {
  const [, height, width] = node.shape as [number, number, number];
  const count = node.operands[0]!.shape[1]!;
  const tables = new Int32Array(sizeOf(node.shape));
  rows.forEach((word, at) => {
    const row = Math.floor(at / width);
    const index = indices[row]!;
    if (index >= height) throw new IndexOutOfRange('scatterAdd', index, height);
    const target = (Math.floor(row / count) * height + index) * width + (at % width);
    if (index >= 0) tables[target] = primitives.add(tables[target]!, word);
  });
  return tables;
}
