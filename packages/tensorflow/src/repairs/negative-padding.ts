/**
 * A negative padding crops, on TF.js's backend `cpu` as in PyTorch. Other kernels ignore it or refuse
 * it, so the input is cropped first. Pure.
 */
type Borders = readonly (readonly [before: number, after: number])[];

interface Padded {
  /** Of `tf.pad`. */
  readonly paddings?: Borders;
  /** Of a convolution or pooling. */
  readonly pad?: string | number | Borders;
  readonly dataFormat?: string;
}

export interface Crop {
  readonly start: number[];
  readonly size: number[];
  /** The call's attributes, without the negative padding. */
  readonly attributes: object;
}

/** Undefined unless some padding is negative. */
export function findCrop(shape: readonly number[], attributes: Padded): Crop | undefined {
  const { paddings, pad, dataFormat } = attributes;
  const channels = dataFormat?.startsWith('NC') === true ? 1 : shape.length - 1;
  const borders =
    typeof pad === 'number'
      ? shape.map((_, axis) =>
          axis === 0 || axis === channels ? ([0, 0] as const) : ([pad, pad] as const),
        )
      : (paddings ?? pad);
  if (typeof borders !== 'object' || borders.flat().every((each) => each >= 0)) return undefined;
  const rest = borders.map((both) => both.map((each) => Math.max(0, each)));
  return {
    start: borders.map(([before]) => Math.max(0, -before)),
    size: borders.map(([before, after], axis) =>
      Math.max(0, shape[axis]! + Math.min(0, before) + Math.min(0, after)),
    ),
    attributes: {
      ...attributes,
      ...(paddings ? { paddings: rest } : { pad: typeof pad === 'number' ? 0 : rest }),
    },
  };
}
