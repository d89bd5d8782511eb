import type { Node } from '@lockstep/compiler';

/** A tensor of TF.js in a graph. A bool is the float32 0 or 1 there. */
export interface Typed {
  readonly node: Node;
  readonly dtype: string;
}

export interface Call<Attributes> {
  /** The kernel's inputs by name. Those of a kernel that takes a list have its indices as names. */
  readonly inputs: Readonly<Record<string, Node>>;
  readonly dtypes: Readonly<Record<string, string>>;
  readonly attributes: Attributes;
}

/**
 * Writes a kernel of TF.js in the compiler's operators. A plain node has the dtype float32. Undefined
 * leaves the call to the kernel of `wasm`.
 */
export type Rule<Attributes = never> = (
  call: Call<Attributes>,
) => Node | Typed | Typed[] | undefined;

export type Rules = Readonly<Record<string, Rule>>;

/** Restricts rules to calls whose inputs all have this dtype. */
export function forDtype(wanted: string, rules: Rules): Rules {
  const restrict =
    (rule: Rule): Rule =>
    (call) =>
      Object.values(call.dtypes).every((dtype) => dtype === wanted) ? rule(call) : undefined;
  return Object.fromEntries(Object.entries(rules).map(([name, rule]) => [name, restrict(rule)]));
}

export const forFloats = (rules: Rules): Rules => forDtype('float32', rules);

/** Axes as TF.js takes them: one or several, perhaps counted from the end, or none for all. */
export function axesOf(
  { shape }: Node,
  axes: number | readonly number[] | null | undefined,
): number[] {
  return [axes ?? [...shape.keys()]].flat().map((axis) => (axis < 0 ? axis + shape.length : axis));
}

export const bool = (node: Node): Typed => ({ node, dtype: 'bool' });
