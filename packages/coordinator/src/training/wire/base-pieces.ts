/**
 * Answers READ: sends pieces of the files of a run's bases to workers that have no other way to
 * them.
 */
import {
  encode,
  type Frames,
  type PeerId,
  type Read,
  readAt,
  type RunBases,
  sha256,
  withFile,
} from '@lockstep/shared';

/**
 * One piece for each worker is in memory at a time, and hashing it holds the event loop for some
 * milliseconds.
 */
const pieceBytes = 4 * 2 ** 20;

export type BasePieces = ReturnType<typeof createBasePieces>;

export function createBasePieces(
  bases: RunBases | undefined,
  send: (frames: Frames, to: PeerId) => void,
) {
  const files = new Map(
    Object.values(bases ?? {}).flatMap((base) =>
      base.files.map((file) => [file.sha256, file] as const),
    ),
  );
  /**
   * The newest READ of each worker that is being served. The worker no longer waits for older ones.
   */
  const wanted = new Map<PeerId, Read>();
  let isClosed = false;

  async function answerTo(read: Read): Promise<Frames> {
    const piece = { ...read, type: 'piece' } as const;
    const { start } = read;
    const file = files.get(read.file);
    if (file === undefined || start >= file.bytes)
      return encode({ ...piece, problem: 'the file is not part of this run' });
    const end = Math.min(start + pieceBytes, file.bytes);
    const bytes = await withFile(file.path, 'r', (handle) => readAt(handle, start, end)).catch(
      () => undefined,
    );
    if (bytes?.length === end - start)
      return encode({ ...piece, checksum: sha256(bytes) }, [bytes]);
    return encode({
      ...piece,
      problem: `${file.path.slice(-1000)} is missing or has changed on the coordinator's machine. Restore the file`,
    });
  }

  async function serve(to: PeerId): Promise<void> {
    for (let read: Read | undefined; read !== wanted.get(to);) {
      read = wanted.get(to)!;
      const frames = await answerTo(read);
      if (!isClosed) send(frames, to);
    }
    wanted.delete(to);
  }

  return {
    answer(to: PeerId, read: Read): void {
      const isServed = wanted.has(to);
      wanted.set(to, read);
      if (!isServed) void serve(to);
    },
    close: (): void => void (isClosed = true),
  };
}
