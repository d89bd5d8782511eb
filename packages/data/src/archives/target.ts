/**
 * Where the reader of an archive writes its files. Each function throws `data-invalid` or `disk`.
 */
export interface Target {
  /** The place of a file on the disk. Refuses names that lead outside of the archive. */
  pathOf(name: string): string;
  /** Counts a file towards the limit of what is unpacked, before it is written. */
  reserve(bytes: number): void;
  /** Begins a file, and ends the one before. */
  begin(name: string): void;
  write(bytes: Uint8Array): void;
}
