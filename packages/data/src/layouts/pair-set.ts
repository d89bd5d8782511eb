/** The files of data with two images in each sample. */
import type { ListedFile } from '../common/file-list.ts';

export type Both<Item> = readonly [Item, Item];

/** The files of one split. Plain JSON. */
export interface PairSet {
  /** The files of each side. If they are paired, partners have the same index. */
  readonly files: Both<readonly ListedFile[]>;
  readonly isPaired: boolean;
  /** The files that are left out, since the other side has none of their name. */
  readonly unmatched: readonly ListedFile[];
}

export interface PairSets {
  readonly train: PairSet;
  readonly test: PairSet | undefined;
}
