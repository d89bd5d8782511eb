/**
 * The binary tree in which shard gradients are added. Neighbours are paired level by level; an odd
 * last node moves up unchanged.
 *
 * Its shape depends on the number of shards alone, so the sum's bits do not depend on who computed
 * what, or on the order of arrival. A worker may send the sums of whole subtrees.
 */

/**
 * A node of the tree in which gradients are summed, over the shards [index * 2^level, (index + 1) *
 * 2^level) that exist.
 */
export interface TreeNode {
  readonly level: number;
  readonly index: number;
}

export function nodeKey(node: TreeNode): string {
  return `${node.level}/${node.index}`;
}

export function nodesOnLevel(shardCount: number, level: number): number {
  return Math.ceil(shardCount / 2 ** level);
}

export function rootOf(shardCount: number): TreeNode {
  let level = 0;
  while (nodesOnLevel(shardCount, level) > 1) level += 1;
  return { level, index: 0 };
}

export function isNode(node: TreeNode, shardCount: number): boolean {
  return (
    Number.isInteger(node.level) &&
    Number.isInteger(node.index) &&
    node.level >= 0 &&
    node.level <= rootOf(shardCount).level &&
    node.index >= 0 &&
    node.index < nodesOnLevel(shardCount, node.level)
  );
}

export function shardsUnder(node: TreeNode, shardCount: number): number[] {
  const first = node.index * 2 ** node.level;
  const end = Math.min(shardCount, first + 2 ** node.level);
  return Array.from({ length: end - first }, (_, offset) => first + offset);
}

/** The fewest nodes of the summation tree that cover exactly these shards, in shard order. */
export function cover(shards: readonly number[], shardCount: number): TreeNode[] {
  const nodes: TreeNode[] = [];
  const wanted = new Set(shards);
  const visit = (node: TreeNode): void => {
    const under = shardsUnder(node, shardCount);
    if (under.every((shard) => wanted.has(shard))) nodes.push(node);
    else if (node.level > 0) childrenOf(node, shardCount).forEach(visit);
  };
  visit(rootOf(shardCount));
  return nodes;
}

/**
 * The two nodes whose sums are added in a node of the summation tree, left first, or the one that
 * moved up unchanged.
 */
export function childrenOf(node: TreeNode, shardCount: number): TreeNode[] {
  const level = node.level - 1;
  const left = { level, index: node.index * 2 };
  const right = { level, index: node.index * 2 + 1 };
  return right.index < nodesOnLevel(shardCount, level) ? [left, right] : [left];
}

/** Adds sums of subtrees that cover every shard once, as the tree has it. */
export function foldSums<Sum>(
  parts: readonly { readonly node: TreeNode; readonly flat: Sum }[],
  shardCount: number,
  add: (left: Sum, right: Sum) => Sum,
): Sum {
  const flatsByNode = new Map(parts.map(({ node, flat }) => [nodeKey(node), flat]));
  const sumOf = (node: TreeNode): Sum =>
    flatsByNode.get(nodeKey(node)) ??
    childrenOf(node, shardCount)
      .map(sumOf)
      .reduce((left, right) => add(left, right));
  return sumOf(rootOf(shardCount));
}
