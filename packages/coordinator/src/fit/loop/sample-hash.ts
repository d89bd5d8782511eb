/** Hashes samples in such a way that their order, and their division into batches, do not count. */
import { elementCount } from '@lockstep/shared';
import type { Rows } from '../script/rows.ts';

/** One round of MurmurHash3's finalizer, which is a bijection for each odd factor. */
function mix(hash: number, factor: number): number {
  const product = Math.imul(hash ^ (hash >>> 16), factor);
  return product ^ (product >>> 13);
}

const [lowFactor, highFactor] = [0x85ebca6b, 0xc2b2ae35];
/** Where a sample's hash starts, so that one which moves to the other side changes the sum. */
const starts = { training: 1, validation: 2 } as const;

/** The sum of a 64-bit hash of each sample. A cryptographic one would take seconds for a long table. */
export class SampleHash {
  private low = 0;
  private high = 0;

  add({ fields, ids }: Rows, use: keyof typeof starts = 'training'): this {
    const all = fields.map(({ shape, values }) => ({
      size: elementCount(shape),
      words: new Int32Array(values.buffer, values.byteOffset, values.length),
    }));
    for (const id of ids) {
      let low: number = starts[use];
      let high = ~low;
      for (const { size, words } of all)
        for (let at = id * size; at < (id + 1) * size; at += 1) {
          low = mix(low ^ words[at]!, lowFactor) + 1;
          high = mix(high + words[at]!, highFactor) + 1;
        }
      this.low = (this.low + mix(mix(low, highFactor), lowFactor)) >>> 0;
      this.high = (this.high + mix(mix(high, lowFactor), highFactor)) >>> 0;
    }
    return this;
  }

  digest(): string {
    return [this.high, this.low].map((half) => half.toString(16).padStart(8, '0')).join('');
  }
}
