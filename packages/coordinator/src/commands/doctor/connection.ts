/** `coordinator doctor --connect`: connects to a coordinator as a worker does, without joining. */
import { randomBytes } from 'node:crypto';
import {
  type ClientKeys,
  connectToCoordinator,
  describeObstacle,
  diagnose,
  type ErrorCode,
  splitEndpoint,
} from '@lockstep/shared';

/** What keeps a worker out, with the error code that it would end with. */
export interface ConnectionProblem {
  readonly code: ErrorCode;
  readonly reason: string;
}

/** Time enough to examine a name, turn to its address, and examine that. */
const timeoutMs = 20_000;

/** Resolves with undefined if a worker with this key could connect. */
export async function tryConnection(
  endpoint: string,
  key: ClientKeys | undefined,
): Promise<ConnectionProblem | undefined> {
  let end!: (problem: ConnectionProblem | undefined) => void;
  const ended = new Promise<ConnectionProblem | undefined>((resolve) => (end = resolve));
  const unreachable = (reason: string): void => end({ code: 'coordinator-unreachable', reason });
  async function examine(): Promise<void> {
    if (splitEndpoint(endpoint) === undefined) return end(undefined);
    const { obstacle, endpoint: found } = await diagnose(client.target());
    if (obstacle === undefined) end(undefined);
    else unreachable(describeObstacle({ endpoint: found, obstacle }));
  }
  const client = connectToCoordinator(
    endpoint,
    randomBytes(8).toString('hex'),
    {
      // A handshake has only small packets.
      up: () => void examine(),
      down() {},
      message() {},
      blocked: (blockage) => unreachable(describeObstacle(blockage)),
      refused: (reason) =>
        end({ code: 'refused', reason: `The coordinator would refuse this worker: ${reason}` }),
    },
    key,
  );
  const timer = setTimeout(
    () =>
      unreachable(
        `No coordinator answered within ${timeoutMs / 1000} s. Start one, or check --connect.`,
      ),
    timeoutMs,
  );
  const problem = await ended;
  clearTimeout(timer);
  await client.close(0);
  return problem;
}
