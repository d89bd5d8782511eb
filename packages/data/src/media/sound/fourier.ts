/** The fast Fourier transform (radix 2), with the same bits on every system. */
import { portableCosSin } from '@lockstep/shared';

/**
 * Transforms in place. With its arguments exchanged it is the inverse transform, times the length.
 */
export type Fourier = (real: Float64Array, imaginary: Float64Array) => void;

/** `length`: a power of two. */
export function createFourier(length: number): Fourier {
  const turns = Array.from({ length: length / 2 }, (_, index) =>
    portableCosSin((-2 * Math.PI * index) / length),
  );
  const cosines = Float64Array.from(turns, ([cosine]) => cosine);
  const sines = Float64Array.from(turns, ([, sine]) => sine);
  const reversed = new Uint32Array(length);
  for (let index = 1; index < length; index += 1)
    reversed[index] = (reversed[index >> 1]! >> 1) | (index & 1 ? length >> 1 : 0);
  const reorder = (values: Float64Array): void => {
    for (let index = 0; index < length; index += 1) {
      const other = reversed[index]!;
      if (other <= index) continue;
      const value = values[index]!;
      values[index] = values[other]!;
      values[other] = value;
    }
  };
  return (real, imaginary) => {
    reorder(real);
    reorder(imaginary);
    for (let half = 1, stride = length >> 1; half < length; half <<= 1, stride >>= 1)
      for (let offset = 0; offset < half; offset += 1) {
        const cosine = cosines[offset * stride]!;
        const sine = sines[offset * stride]!;
        for (let even = offset; even < length; even += 2 * half) {
          const odd = even + half;
          const turnedReal = real[odd]! * cosine - imaginary[odd]! * sine;
          const turnedImaginary = real[odd]! * sine + imaginary[odd]! * cosine;
          real[odd] = real[even]! - turnedReal;
          imaginary[odd] = imaginary[even]! - turnedImaginary;
          real[even]! += turnedReal;
          imaginary[even]! += turnedImaginary;
        }
      }
  };
}
