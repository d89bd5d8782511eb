/** The arguments and results of a translation, and helpers that several of them share. */
import type { Tf } from '@lockstep/shared';
import type { Graph, Value } from '../graph.ts';
import type { Size } from '../sizes.ts';
import type { TensorType } from '../trace.ts';

export interface Operand extends Value {
  readonly shape: readonly Size[];
}

/**
 * One call of a kernel. Its inputs and attributes have the names of the types of TF.js, such as
 * `Conv2DInputs` and `Conv2DAttrs`.
 */
export interface Call<Attributes = unknown> {
  readonly tf: Tf;
  readonly graph: Graph;
  readonly inputs: Readonly<Record<string, Operand>>;
  /** The inputs in their order. */
  readonly all: readonly Operand[];
  /** The input `x`, or else the first. */
  readonly x: Operand;
  /**
   * A number among them may be a `Size`, which only `graph.scalar` and `graph.integers` take. Any
   * other use refuses the export.
   */
  readonly attributes: Attributes;
  readonly results: readonly TensorType[];
  /** The shape of the first result. */
  readonly shape: readonly Size[];
  /** Refuses a variant of the kernel, such as 'channels first'. */
  readonly unsupported: (what: string) => never;
}

/**
 * Adds the nodes that compute a kernel's results, in their shapes. They are cast to their types
 * afterwards.
 */
export type Translation = (call: Call<never>) => Value | readonly Value[];
export type Translations = Readonly<Record<string, Translation>>;

/** Most operators of ONNX Runtime take only float32. */
export const asFloats = ({ graph }: Call, x: Value): Value => graph.cast(x, 'float32');

/** Few of them take bools. */
export const asNumbers = ({ graph }: Call, x: Value): Value =>
  x.type === 'bool' ? graph.cast(x, 'int32') : x;

/** An axis, counted from the first. */
export const axisOf = (axis: number, { shape }: Operand): number =>
  (axis + shape.length) % shape.length;
