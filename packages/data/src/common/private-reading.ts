/**
 * How a private run reads its data. DP-SGD bounds the effect of one training sample, so one more
 * sample must not change how any other is read, nor the split that it is in.
 */
import { hash } from 'node:crypto';
import type { Decision } from './understanding.ts';

export const independentReading: Decision = {
  topic: 'independent samples',
  summary: 'Each sample is read and split independently of the others.',
  isObvious: true,
};

/** A hash of a sample's content, as a number from 0 to below 1. */
export const hashOfContent = (content: string | Uint8Array): number =>
  hash('sha256', content, 'buffer').readUIntBE(0, 6) / 2 ** 48;

/**
 * Whether each sample is held out, which follows from its own hash. Equal samples are numbered, so
 * that they are spread over both splits: one more of them then adds one to either split, wherever
 * it stands.
 */
export function heldOutByContent(hashes: Iterable<number>, share: number): boolean[] {
  const copies = new Map<number, number>();
  return Array.from(hashes, (own) => {
    const copy = copies.get(own) ?? 0;
    copies.set(own, copy + 1);
    return (copy === 0 ? own : hashOfContent(`${own} ${copy}`)) < share;
  });
}

/** The `expectedCount` of a training split. */
export const expectedTrainingCount = (all: number, share: number): number =>
  Math.max(1, all - Math.round(share * all));
