/**
 * Turns a graph into nests of loops. A node stays an expression for as long as possible, so that a product,
 * its bias and its activation become one nest, and nothing between them goes through memory. Every
 * element still gets the primitives of its nodes, in their order.
 */
import { contiguous, viewLayout } from '../../ir/layout.ts';
import type { Machine } from '../../ir/machine.ts';
import type { Op } from '../../ir/nest.ts';
import { changeLayouts, costOf, foldsOf, layoutsOf, type Expression } from '../../ir/expression.ts';
import type { Graph } from '../../graph/graph.ts';
import { type Node, type NodeOf, uniformWord, withoutReshape } from '../../graph/node.ts';
import { sizeOf } from '../../graph/shape.ts';
import { findHomes, outputHome, partHomes } from './homes.ts';
import { createLookups } from './lookups.ts';
import { createOrienter } from './orient.ts';
import { createPaddingTest, padLoad } from './padding.ts';
import { findShared } from './sharing.ts';
import { createValues, hasFold, inMemory, type Value, type Values } from './values.ts';

/** What the nests of a target can do. */
export interface Fusion {
  readonly mostPointers: number;
  /** Whether several products may share a nest. */
  readonly joinsProducts: boolean;
  /** Whether a load can test `Bound`s, so that a padded tensor need not be in memory. */
  readonly padsLoads: boolean;
  /** A processor with vectors, for whose lanes factors are transposed. */
  readonly machine?: Machine;
}

export function fuse(graph: Graph, fusion: Fusion): Op[] {
  const ops: Op[] = [];
  const values = createValues(ops);
  const ofOutputs = graph.outputs.map(outputHome);
  const homes = findHomes(
    graph,
    ofOutputs,
    fusion.padsLoads ? createPaddingTest(graph) : () => false,
  );
  const returned = graph.outputs.map(withoutReshape);
  const shared = findShared(graph, homes);
  const viewsOfFolds = new Set(
    graph.nodes.flatMap((node) => (node.kind === 'fold' ? node.operands : [])),
  );
  const known = new Map<Node, Value>();
  const valueOf = (node: Node): Value => known.get(withoutReshape(node))!;
  const orient =
    fusion.machine &&
    createOrienter(graph, fusion.machine, ops, (node) =>
      values.layoutOf(valueOf(node), node.shape),
    );
  const lookups = createLookups(ops, values);

  function lower(node: Node, operands: readonly Value[]): Value {
    const { shape } = node;
    const size = sizeOf(shape);
    const word = uniformWord(node);
    if (word !== undefined) return { shape, expression: { kind: 'word', word, operands: [] } };
    switch (node.kind) {
      case 'input':
        return inMemory(contiguous({ kind: 'input', index: node.index, size }, shape), shape);
      case 'constant':
        return inMemory(contiguous({ kind: 'constant', words: node.words, size }, shape), shape);
      case 'reshape':
        return operands[0]!;
      case 'view':
        // A fold reads its operands from memory, with any strides. So a product that it views is
        // stored in its own order, which suits its lanes.
        if (hasFold(operands[0]!) && viewsOfFolds.has(node)) values.store(operands[0]!);
        return lowerView(node, operands[0]!, values);
      case 'map':
        return lowerMap(node, operands, values, fusion);
      case 'fold': {
        const expression = lowerFold(node, operands, values, fusion);
        return { shape, expression: orient?.(node, expression) ?? expression };
      }
      case 'concat': {
        if (!homes.has(node)) return padLoad(node, operands, values);
        const { layout } = homes.get(node)!;
        partHomes(node, layout).forEach((home, index) => values.moveInto(operands[index]!, home));
        return inMemory(layout, shape);
      }
      case 'gather':
      case 'scatterAdd':
        return lookups[node.kind](node, operands[0]!, operands[1]!, homes.get(node));
      case 'external': {
        const result = contiguous({ kind: 'scratch', size }, shape);
        const places = [result, ...operands.map(values.contiguousLayoutOf)];
        ops.push({
          id: node.id,
          places,
          sizes: [node, ...node.operands].map((each) => sizeOf(each.shape)),
        });
        return inMemory(result, shape);
      }
    }
  }

  for (const node of graph.nodes) {
    if (node.kind === 'reshape') continue;
    const first = ops.length;
    const value = lower(node, node.operands.map(valueOf));
    known.set(node, value);
    const home = homes.get(node);
    if (home !== undefined && value.expression.operands.length > 0) values.moveInto(value, home);
    else if (shared.has(node) && !isCheap(value)) values.store(value);
    // An output that only views other memory is copied now too, since the host may wait for it.
    returned.forEach((each, index) => each === node && values.moveInto(value, ofOutputs[index]!));
    // A copy belongs to the node that needs it.
    for (let at = first; at < ops.length; at += 1) ops[at]!.origin ??= node.origin;
  }
  return ops;
}

/** Whether computing a value again costs about as much as reading it. */
function isCheap(value: Value): boolean {
  const whole = layoutsOf(value.expression).filter(({ strides }) =>
    value.shape.every((size, axis) => size === 1 || strides[axis] !== 0),
  );
  return whole.length <= 1 && costOf(value.expression) <= 4 && !hasFold(value);
}

function lowerView(node: NodeOf<'view'>, source: Value, { store, expressionOf }: Values): Value {
  const { shape } = node.operands[0]!;
  // A view that has elements twice would compute them twice.
  const repeats = node.axes.some(({ size, step }) => step === 0 && size > 1);
  if (repeats || sizeOf(node.shape) > sizeOf(shape)) store(source);
  const expression = changeLayouts(expressionOf(source, shape), (layout) =>
    viewLayout(layout, node),
  );
  return { shape: node.shape, expression };
}

/** Limits of one nest, which bound its code and its frame. */
const pointersOfLookup = 3;
const mostPrimitives = 100;
const mostFolds = 4;
/** Folds that share a nest cannot be taken in blocks of their depth. */
const longestJoinedDepth = 256;

function fitsOneNest(expression: Expression, rank: number, fusion: Fusion): boolean {
  const { mostPointers, joinsProducts } = fusion;
  const folds = foldsOf(expression);
  // Several folds share their tile, and so the axis along which the lanes lie.
  const isPlainProduct = ({ reducer, operands, depth }: (typeof folds)[number]): boolean =>
    sizeOf(depth) <= longestJoinedDepth &&
    reducer.formula.cost === 1 &&
    (joinsProducts || operands.length === 1) &&
    operands.every(
      (each) => each.kind === 'load' && [0, 1].includes(each.layout.strides[rank - 1]!),
    );
  const loads = layoutsOf(expression).length;
  // Each fold has a pointer of its own for a factor that several share, and the result has one.
  const factors = folds.flatMap(layoutsOf);
  const pointers = loads + factors.length - new Set(factors).size + 1;
  return (
    loads <= mostPointers - pointersOfLookup &&
    pointers <= mostPointers &&
    costOf(expression) <= mostPrimitives &&
    (folds.length <= 1 || (folds.length <= mostFolds && folds.every(isPlainProduct)))
  );
}

/** Computes the costliest of some values that are not in memory. */
function storeOne(operands: readonly Value[], { store }: Values): void {
  const weightOf = ({ expression }: Value): number =>
    expression.operands.length === 0 ? -1 : costOf(expression) + 10 * layoutsOf(expression).length;
  store(operands.reduce((most, each) => (weightOf(each) > weightOf(most) ? each : most)));
}

function lowerMap(
  node: NodeOf<'map'>,
  operands: readonly Value[],
  values: Values,
  fusion: Fusion,
): Value {
  const { shape, expressions } = values.align(operands);
  const { formula, origin } = node;
  const expression: Expression = { kind: 'apply', formula, operands: expressions, origin };
  if (fitsOneNest(expression, shape.length, fusion)) return { shape, expression };
  storeOne(operands, values);
  return lowerMap(node, operands, values, fusion);
}

function lowerFold(
  node: NodeOf<'fold'>,
  operands: readonly Value[],
  values: Values,
  fusion: Fusion,
): Expression {
  const { shape, reducer, origin } = node;
  const whole = node.operands[0]!.shape;
  operands.filter(hasFold).forEach(values.store);
  const expressions = operands.map((operand) => values.expressionOf(operand, whole));
  const expression: Expression = {
    kind: 'fold',
    reducer,
    depth: whole.slice(shape.length),
    operands: expressions,
    origin,
  };
  if (fitsOneNest(expression, shape.length, fusion)) return expression;
  storeOne(operands, values);
  return lowerFold(node, operands, values, fusion);
}
