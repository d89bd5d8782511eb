export interface NamedWeight {
  /** The weight's name with that of its layer, `layer/kernel`, as in a manifest. */
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Float32Array;
}
