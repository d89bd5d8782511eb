/**
 * The handle by which another process opens a region of shared memory: whose it is, and a token
 * that only that region holds.
 */
export interface RegionOffer {
  readonly pid: number;
  readonly descriptor: number;
  readonly token: string;
  /** The descriptor of the pipe that wakes the process, if it has a mailbox. */
  readonly doorbell?: number;
}

/** The descriptors of a pipe, neither of which blocks. */
export interface Pipe {
  readonly readEnd: number;
  readonly writeEnd: number;
}

/** A system's calls for files in memory that processes share. */
export interface MemoryCalls {
  /**
   * Creates an empty file that is deleted when its last user closes it, and returns its descriptor.
   * May throw, as node:fs does.
   */
  readonly create: (token: string) => number | undefined;
  /** Where another process opens that file. */
  readonly pathOf: (offer: RegionOffer) => string;
  /** Whether no process can shorten the file while it is mapped. */
  readonly cannotShrink: (descriptor: number) => boolean;
  /** Maps the first bytes of a file, and returns their address. */
  readonly map: (descriptor: number, bytes: number, isWritable: boolean) => bigint | undefined;
  readonly unmap: (address: bigint, bytes: number) => void;
  /** Returns the two ends of a new pipe. Absent where other processes could not open it. */
  readonly createPipe?: () => Pipe | undefined;
}
