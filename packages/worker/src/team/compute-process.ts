/** The program of each process of a team: answers its worker's requests over Node's IPC channel. */
import { createLogger, LockstepError, stackOf, toReason } from '@lockstep/shared';
import { compileUpdates } from '@lockstep/tensorflow';
import { createAnswering } from './answering.ts';
import type { TeamRequest, Reply } from './messages.ts';

compileUpdates(createLogger({ level: 'warn' }).warn);
const answer = createAnswering();
const send = (reply: Reply): void => void process.send!(reply);

// A scheduler signals every process of a job. This one holds a replica, which its worker still has
// to return.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR2'] as const) process.on(signal, () => {});
// The kernel closes the channel however the worker ends.
process.once('disconnect', () => process.exit());
process.on('message', (question: TeamRequest) => {
  answer(question).then(
    (found) => send({ answer: found }),
    (error: unknown) => {
      const isOurs = error instanceof LockstepError;
      send({
        failed: toReason(isOurs ? error.structured : stackOf(error)),
        code: isOurs ? error.code : undefined,
      });
    },
  );
});
