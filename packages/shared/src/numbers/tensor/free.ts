/**
 * Frees the memory of flats and received frames now, rather than at a later garbage collection.
 * After each 64 MB of such memory, V8 marks its whole heap ("external memory pressure"): with the
 * weights and gradients of every round, that takes up to three quarters of a process's time.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Arrays that are the only users of a buffer that is longer than they are. */
const owners = new WeakSet<Float32Array | Uint8Array>();

/**
 * Frees the memory of an array now, which then has length 0. Does nothing if it is a part of a
 * larger buffer that it does not own.
 */
export function free(view: Float32Array | Uint8Array): void {
  if (view.byteLength > 0 && (view.byteLength === view.buffer.byteLength || owners.has(view)))
    transfer.call(view.buffer as ArrayBuffer, 0);
}

/** Lets `free` take the whole buffer with this part of it, since nothing uses the rest. */
export function owningBuffer(view: Float32Array): Float32Array {
  owners.add(view);
  return view;
}

/** Moves the first `byteLength` bytes into a new buffer, and frees the rest (ECMAScript 2024). */
type Transfer = (this: ArrayBuffer, byteLength: number) => ArrayBuffer;

const transfer =
  (ArrayBuffer.prototype as { transfer?: Transfer }).transfer ??
  // Node 20 has it only behind a flag.
  (evaluateWithFlag('harmony-rab-gsab-transfer', 'ArrayBuffer.prototype.transfer') as Transfer);

/** Frees the arenas that are no longer used, which `free` cannot. It takes tens of milliseconds. */
export function collectGarbage(): void {
  (evaluateWithFlag('expose-gc', 'gc') as () => void)();
}

/** Returns what V8 has behind a flag, which applies to contexts created while it is set. */
function evaluateWithFlag(flag: string, expression: string): unknown {
  setFlagsFromString(`--${flag}`);
  try {
    return runInNewContext(expression);
  } finally {
    setFlagsFromString(`--no-${flag}`);
  }
}

/**
 * Allocates an array whose content is undefined, for one that is overwritten at once. Clearing it
 * first takes as long as filling it.
 *
 * @example
 * const copy = emptyFlat(flat.length);
 * copy.set(flat);
 */
export function emptyFlat(length: number): Float32Array {
  return new Float32Array(
    Buffer.allocUnsafeSlow(length * Float32Array.BYTES_PER_ELEMENT).buffer,
    0,
    length,
  );
}
