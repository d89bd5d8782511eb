/**
 * Turns bytes into numbers by a table. A loop in JavaScript takes five times as long, once any
 * buffer of the process has been freed.
 */
import { wholeLanes } from './module.ts';
import { blockLength, scratch } from './workspace.ts';

/** Sets numbers[i] = table[bytes[i]]. The table has 256 numbers. */
export function lookUp(table: Float32Array, bytes: Uint8Array, numbers: Float32Array): void {
  const { kernels, buffer, target, source } = scratch();
  source.set(table);
  const block = new Uint8Array(buffer, source.byteOffset + table.byteLength, blockLength);
  for (let start = 0; start < bytes.length; start += blockLength) {
    const count = Math.min(blockLength, bytes.length - start);
    block.set(bytes.subarray(start, start + count));
    kernels.lookUp(target.byteOffset, block.byteOffset, wholeLanes(count), source.byteOffset);
    numbers.set(target.subarray(0, count), start);
  }
}
