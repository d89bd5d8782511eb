/** The kernels that a function has called on samples and weights, for one number of samples. */
import type { KernelCall } from './watch-kernels.ts';

/** A tensor as a kernel takes it: either one that was recorded, or a constant. */
export interface Use {
  readonly shape: readonly number[];
  /** Numbers the recorded tensors. A reshaped tensor keeps its slot. */
  readonly slot?: number;
  /** The elements of a constant; only one, if all are equal. */
  readonly values?: ArrayLike<number>;
}

/** The call of a kernel, or a source, which has the name of its kind and no inputs. */
export interface Step {
  readonly name: string;
  readonly attributes: KernelCall['attributes'];
  readonly inputs: Readonly<Record<string, Use>>;
  readonly outputs: readonly Use[];
  readonly isOfDivNoNan: boolean;
}

export interface Trace {
  /** The number of samples. */
  readonly count: number;
  /** Whether the gradient of its result `loss` is taken. */
  readonly isDifferentiated: boolean;
  /** Whether an index that is out of range, and so may reach another sample's row, is ruled out. */
  readonly trustsIndices: boolean;
  readonly steps: readonly Step[];
  /** The step that has made each slot. */
  readonly makers: readonly Step[];
  readonly results: Readonly<Record<string, Use>>;
  /** Each input of a custom gradient that depends on weights, and the gradient returned for it. */
  readonly gradients: readonly { readonly x: Use; readonly dx: Use }[];
  /** The slots through which a gradient may reach the weights. */
  readonly learned: ReadonlySet<number | undefined>;
  /** The slots of the statistics that batch normalization has reported. */
  readonly statistics: ReadonlySet<number | undefined>;
}
