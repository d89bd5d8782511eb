/**
 * Weights as little-endian float32 bytes. All machines that TensorFlow.js runs on have them in this
 * order in memory.
 */

/**
 * The bytes of an array of weights. They share its memory: do not change the weights before the
 * bytes are used. They are a Buffer, since ZeroMQ may misjudge the length of other typed arrays.
 */
export function littleEndianBytes(flat: Float32Array): Buffer {
  return Buffer.from(flat.buffer, flat.byteOffset, flat.byteLength);
}

/**
 * The array of weights that bytes hold. It shares their memory where their position allows it.
 * Keeps every bit, also of NaN.
 */
export function flatFromLittleEndian(bytes: Uint8Array): Float32Array {
  if (bytes.byteLength % 4 !== 0)
    throw new Error(
      `a buffer of ${bytes.byteLength} bytes cannot hold float32 values: its length must be a multiple of 4`,
    );
  const { buffer, byteOffset, byteLength } =
    bytes.byteOffset % 4 === 0 ? bytes : new Uint8Array(bytes);
  return new Float32Array(buffer, byteOffset, byteLength / 4);
}
