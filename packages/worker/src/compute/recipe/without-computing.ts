import type { Tensor } from '@lockstep/shared';
import type { Backend, PhaseInputs } from '@lockstep/tensorflow';
import type { Networks } from './recipe-functions.ts';

/**
 * Calls a function whose result depends only on shapes: in a dry run if the backend has one, and
 * else, or if the function reads values, on the tensors themselves.
 */
export function withoutComputing<Result>(
  { jit }: Backend,
  networks: Networks,
  given: PhaseInputs,
  find: (inputs: PhaseInputs) => Result,
): Result {
  if (jit === undefined) return find(given);
  // Frozen weights keep their values: a layer may cache what it computes from them.
  const trained = Object.entries(networks).flatMap(([name, { frozen, manifest }]) =>
    frozen === undefined ? given.weights[name]!.slice(0, manifest.parameters.length) : [],
  );
  const changing = [...trained, ...Object.values(given.inputs)];
  try {
    let result!: Result;
    jit.dryRun(changing, (placeholders) => {
      const replaced = new Map(changing.map((tensor, index) => [tensor, placeholders[index]!]));
      const replace = (tensor: Tensor): Tensor => replaced.get(tensor) ?? tensor;
      const weights = Object.entries(given.weights).map(
        ([name, all]) => [name, all.map(replace)] as const,
      );
      const inputs = Object.entries(given.inputs).map(
        ([name, each]) => [name, replace(each)] as const,
      );
      result = find({ weights: Object.fromEntries(weights), inputs: Object.fromEntries(inputs) });
    });
    return result;
  } catch {
    // If the function itself is wrong, it throws the same error again.
    return find(given);
  }
}
