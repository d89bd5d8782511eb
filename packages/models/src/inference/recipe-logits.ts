/** Checks the result of a recipe's `logits`, in the worker and in browsers. */
import {
  type Apply,
  type DescribeContext,
  invalidRecipe,
  type NumberSpec,
  type Recipe,
  type Tensor,
  textGenerator,
  type Tf,
} from '@lockstep/shared';

/**
 * Calls the recipe's `logits`: from int32 tokens [count, length] to [count, length, vocabulary].
 * Throws `recipe-invalid` otherwise.
 */
export function logitsOf(
  tf: Tf,
  recipe: Recipe,
  networks: Readonly<Record<string, Apply>>,
  tokens: Tensor,
): Tensor {
  const { continues, logits } = textGenerator(recipe)!;
  const found: unknown = logits({ tf, networks, [continues]: tokens } as unknown as DescribeContext<
    string,
    string
  >);
  return checkedTensor(tf, recipe, 'generate: logits', found, [
    ...tokens.shape,
    vocabularyOf(recipe),
  ]);
}

export function vocabularyOf(recipe: Recipe): number {
  return (recipe.data![textGenerator(recipe)!.continues] as NumberSpec).classes!;
}

/**
 * Returns `found` if it is a float32 tensor of this shape. Throws LockstepError('recipe-invalid')
 * otherwise.
 */
export function checkedTensor(
  tf: Tf,
  recipe: Recipe,
  what: string,
  found: unknown,
  shape: readonly number[],
): Tensor {
  if (
    found instanceof tf.Tensor &&
    found.dtype === 'float32' &&
    found.shape.join() === shape.join()
  )
    return found;
  throw invalidRecipe(
    `Recipe '${recipe.name}', ${what} must be float32 [${shape.join(', ')}], not ${describeTensor(tf, found)}.`,
  );
}

export async function readAndDispose(tensor: Tensor): Promise<Float32Array> {
  const values = await tensor.data<'float32'>();
  tensor.dispose();
  return values;
}

/** Describes a value in an error message: a tensor's type and shape, or 'no tensor'. */
export function describeTensor(tf: Tf, found: unknown): string {
  return found instanceof tf.Tensor ? `${found.dtype} [${found.shape.join(', ')}]` : 'no tensor';
}
