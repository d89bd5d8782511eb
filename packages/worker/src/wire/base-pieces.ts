/**
 * Asks the coordinator for pieces of a base's files (READ), one at a time, across lost connections
 * and restarts of the coordinator.
 */
import {
  type BaseFile,
  type Clock,
  encode,
  type Fence,
  type Frames,
  join,
  LockstepError,
  type Piece,
  type Pieces,
  sha256,
  type Timer,
} from '@lockstep/shared';

/**
 * The longest wait for one piece. A coordinator that is gone ends the worker sooner
 * (--reconnect-timeout).
 */
const timeoutMs = 600_000;
/** How often in a row a piece may arrive damaged. */
const maximumDamaged = 3;

interface Request {
  readonly file: BaseFile;
  readonly start: number;
  readonly timer: Timer;
  readonly resolve: (bytes: Uint8Array) => void;
  readonly reject: (error: Error) => void;
  damaged: number;
}

export type BasePieces = ReturnType<typeof createBasePieces>;

export function createBasePieces(send: (frames: Frames) => void, clock: Clock) {
  let fence: Fence;
  let request: Request | undefined;
  const ask = (): void =>
    request &&
    send(encode({ type: 'read', ...fence, file: request.file.sha256, start: request.start }));
  const end = (): Request | undefined => {
    const ended = request;
    request = undefined;
    ended?.timer.cancel();
    return ended;
  };
  const fail = (problem: string): void => {
    const { file, reject } = end()!;
    reject(
      new LockstepError(
        'init-invalid',
        `The coordinator cannot send ${file.name} of the base model: ${problem}.`,
      ),
    );
  };
  return {
    /** Resolves with some bytes of a file from `start` on. Only after a WELCOME. */
    read: (file: BaseFile, start: number): Promise<Uint8Array> =>
      new Promise((resolve, reject) => {
        const timer = clock.after(timeoutMs, () =>
          fail(`no data arrived within ${timeoutMs / 1000} s. Check the network`),
        );
        request = { file, start, timer, resolve, reject, damaged: 0 };
        ask();
      }),
    /** Requests from before a WELCOME may be lost. */
    welcomed(now: Fence): void {
      fence = now;
      ask();
    },
    take({ file, start, checksum, problem }: Piece, [frame]: readonly Pieces[]): void {
      if (request?.file.sha256 !== file || request.start !== start) return;
      if (problem !== undefined) return fail(problem);
      const bytes = frame === undefined ? new Uint8Array(0) : join(frame);
      if (
        bytes.length > 0 &&
        start + bytes.length <= request.file.bytes &&
        sha256(bytes) === checksum
      )
        return end()!.resolve(bytes);
      request.damaged += 1;
      if (request.damaged <= maximumDamaged) ask();
      else
        fail(
          `a chunk of the file arrived damaged ${request.damaged} times in a row. Check the network, and the memory of both machines`,
        );
    },
    close: (): void => void end(),
  };
}
