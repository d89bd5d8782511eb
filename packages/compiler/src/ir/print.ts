/** Writes each form as a text for people. The package's README follows a dense layer through them. */
import type { Graph } from '../graph/graph.ts';
import type { Node } from '../graph/node.ts';
import { floatOf } from '../graph/primitives.ts';
import type { Shape } from '../graph/shape.ts';
import { type Access, framePointer, type Instruction, type Kernel } from './kernel.ts';
import type { Buffer, Place } from './layout.ts';
import type { Loop, NestOp, Op } from './nest.ts';
import { type TiledOp, tileSizeOf } from './tiling.ts';

const printShape = (shape: Shape): string => `[${shape.join(', ')}]`;
const printWord = (word: number): string => String(Number(floatOf(word).toPrecision(8)));
export const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
const withNote = (line: string, note: string | undefined): string =>
  note === undefined ? line : `${line}  # ${note}`;

/** The letters that stand for the indices of a result, of a fold's depth, and of a lookup's rows. */
const letters = { result: 'ijlmnopq', depth: 'krstuvw', rows: 'xyz' } as const;
const indexName = (kind: keyof typeof letters, at: number): string =>
  letters[kind][at] ?? `${letters[kind][0]!}${at}`;

type Multiple = readonly [factor: number, index: string];

/** A sum such as `3 + 784i - k`. */
function printSum(start: number, multiples: readonly Multiple[]): string {
  const parts = multiples.flatMap(([factor, index]) =>
    factor === 0 ? [] : `${factor}${index}`.replace(/^(-?)1(?=\D)/, '$1'),
  );
  const all = start !== 0 || parts.length === 0 ? [start, ...parts] : parts;
  return all.join(' + ').replaceAll('+ -', '- ');
}

/** A line for each node. A view shows which element of its source is its element [i, j, l, ...]. */
export function printGraph({ nodes, outputs }: Graph): string[] {
  const names = new Map(nodes.map((node, index) => [node, `%${index}`]));
  function definitionOf(node: Node): string {
    const operands = node.operands.map((each) => names.get(each)).join(', ');
    switch (node.kind) {
      case 'input':
        return `input${node.index}`;
      case 'constant':
        return node.shape.length === 0 ? printWord(node.words[0]!) : 'constant';
      case 'map':
        return `${node.formula.name}(${operands})`;
      case 'fold':
        return `fold ${node.reducer.formula.name}(${operands})`;
      case 'view': {
        const indices = node.start.map((start, axis) =>
          printSum(
            start,
            node.axes.map(({ size, source, step }, own) => [
              source === axis && size > 1 ? step : 0,
              indexName('result', own),
            ]),
          ),
        );
        return `view ${operands}[${indices.join(', ')}]`;
      }
      default:
        return `${node.kind}(${operands})`;
    }
  }
  return [
    ...nodes.map((node) =>
      withNote(`${names.get(node)} ${printShape(node.shape)} = ${definitionOf(node)}`, node.origin),
    ),
    `return ${outputs.map((node) => names.get(node)).join(', ')}`,
  ];
}

export type NameOf = (buffer: Buffer) => string;

/** Numbers temporary buffers and constants in the order in which they are first named. */
export function createBufferNames(): NameOf {
  const names = new Map<Buffer, string>();
  return (buffer) => {
    if ('index' in buffer) return `${buffer.kind}${buffer.index}`;
    if (!names.has(buffer)) names.set(buffer, `${buffer.kind}${names.size}`);
    return names.get(buffer)!;
  };
}

const printCounts = (kind: keyof typeof letters, loops: readonly Loop[]): string =>
  loops.map(({ count }, at) => `${indexName(kind, at)} < ${count}`).join(', ');

export function printOp(op: Op | TiledOp, nameOf: NameOf): string[] {
  if (!('nest' in op)) {
    const [result, ...operands] = op.places.map(({ buffer }) => nameOf(buffer));
    return [withNote(`${result} = external ${op.id}(${operands.join(', ')})`, op.origin)];
  }
  const { loops, rows } = op.nest;
  const counts = [printCounts('rows', rows?.loops ?? []), printCounts('result', loops)];
  return [
    withNote(`for ${counts.filter(Boolean).join(', ') || 'one element'}:`, op.origin),
    ...indent([...('tiling' in op ? [printTiling(op)] : []), ...printBody(op, nameOf)]),
  ];
}

/** A value that is used once stands where it is used. The others, and folds, get a line. */
function printBody(op: NestOp | TiledOp, nameOf: NameOf): string[] {
  const { nest, places } = op;
  const { loops, assignments, rows } = nest;
  const multiples = (kind: keyof typeof letters, list: readonly Loop[], pointer: number) =>
    list.flatMap(({ steps, stepsInTile = steps }, at): Multiple[] => {
      const [step, index] = [steps[pointer]!, indexName(kind, at)];
      if (step === stepsInTile[pointer] || !('tiling' in op)) return [[step, index]];
      const size = Math.min(list[at]!.count, tileSizeOf(op.tiling, at));
      return [
        [step * size, `(${index} / ${size})`],
        [stepsInTile[pointer]!, `(${index} % ${size})`],
      ];
    });
  function element(pointer: number): string {
    const { buffer, offset }: Place = places[pointer]!;
    const index = printSum(offset, [
      [pointer === rows?.lookup.pointers.table ? rows.lookup.stride : 0, 'row'],
      ...multiples('rows', rows?.loops ?? [], pointer),
      ...multiples('result', loops, pointer),
      ...assignments.flatMap((each) =>
        each.kind === 'fold' ? multiples('depth', each.depth, pointer) : [],
      ),
    ]);
    return buffer.kind === 'axis'
      ? `0 <= ${index} < ${buffer.size}`
      : `${nameOf(buffer)}[${index}]`;
  }
  const lines = rows ? [`row = ${element(rows.lookup.pointers.index)}`] : [];
  const operands = assignments.flatMap((each) => each.operands);
  const texts: string[] = [];
  for (const [index, each] of assignments.entries()) {
    if (each.kind === 'word') texts.push(printWord(each.word));
    else if (each.kind === 'load') {
      const bounds = each.bounds.map(({ pointer }) => element(pointer)).join(' and ');
      texts.push(`${element(each.pointer)}${bounds && ` if ${bounds}`}`);
    } else {
      const { name } = each.kind === 'fold' ? each.reducer.formula : each.formula;
      const call = `${name}(${each.operands.map((operand) => texts[operand]).join(', ')})`;
      const over =
        each.kind === 'fold' && ` over ${printCounts('depth', each.depth) || 'one step'}`;
      if (!over && operands.indexOf(index) === operands.lastIndexOf(index)) texts.push(call);
      else texts.push(`t${lines.push(`t${lines.length} = ${call}${over || ''}`) - 1}`);
    }
  }
  return [...lines, `${element(0)} = ${texts.at(-1)}`];
}

/** The levels from the outermost on, as in `tiled: k by 256, i by 6, j by 16; lanes along j`. */
function printTiling({ tiling: { laneLoop, levels, depthBlock } }: TiledOp): string {
  const cuts = [
    ...(depthBlock ? [`${indexName('depth', depthBlock.loop)} by ${depthBlock.size}`] : []),
    ...levels.map(({ loop, size }) => `${indexName('result', loop)} by ${size}`),
  ];
  return laneLoop === -1
    ? 'not tiled'
    : `tiled: ${cuts.join(', ')}; lanes along ${indexName('result', laneLoop)}`;
}

/** `p1[4]` is one element in all lanes, `p1[4:12]` are neighbours, and `p1[4:28:3]` are three apart. */
function printAccess({ pointer, offset, stride, count }: Access): string {
  const end = stride === 0 || count === 1 ? '' : `:${offset + count * stride}`;
  const step = end && stride !== 1 ? `:${stride}` : '';
  return `${pointer === framePointer ? 'frame' : `p${pointer}`}[${offset}${end}${step}]`;
}

function printInstruction(instruction: Instruction): string {
  const from = instruction.from.map((register) => `v${register}`).join(', ');
  switch (instruction.op) {
    case 'word':
      return `v${instruction.to} = ${printWord(instruction.word)}`;
    case 'load':
      return `v${instruction.to} = ${printAccess(instruction.access)}`;
    case 'store':
      return `${printAccess(instruction.access)} = ${from}`;
    case 'prefetch':
      return `prefetch ${printAccess(instruction.access)}`;
    case 'fmaFromMemory':
      return `v${instruction.to} = fma(${from}, ${printAccess(instruction.access)}, v${instruction.to})`;
    default:
      return `v${instruction.to} = ${instruction.op}(${from})${'half' in instruction ? `[${instruction.half}]` : ''}`;
  }
}

export function printKernel(kernel: Kernel): string[] {
  return kernel.flatMap((statement) => {
    if (statement.kind === 'block') return statement.instructions.map(printInstruction);
    const body = printKernel(statement.body);
    if (statement.kind === 'repeatable') return body;
    if (statement.kind === 'lookup') {
      const { table, index } = statement.pointers;
      return [`with p${table} at the row p${index}[0] of ${statement.height}:`, ...indent(body)];
    }
    const moves = statement.steps.flatMap((step, at) => (step === 0 ? [] : `p${at} += ${step}`));
    return [`${statement.count} times, ${moves.join(', ')}:`, ...indent(body)];
  });
}
