/** Has a process of its own look at a run's model: the coordinator builds no networks. */
import { fork } from 'node:child_process';
import {
  failureOf,
  type Inspection,
  type InspectionAnswers,
  killFirst,
  LockstepError,
  type RunSettings,
} from '@lockstep/shared';
import { workerFile } from './worker-package.ts';

const timeoutMs = 600_000;

/** Rejects with the error that a worker would have, or with `compute-failed`. */
export function inspectModel<Kind extends Inspection['ask']>(
  inspection: Extract<Inspection, { ask: Kind }>,
): Promise<InspectionAnswers[Kind]> {
  const child = fork(workerFile('dist', 'bundle', 'inspect-model.js'), {
    execArgv: [],
    stdio: 'ignore',
    // Lets messages contain arrays and NaN.
    serialization: 'advanced',
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  });
  killFirst(child.pid);
  // A message that is lost is noticed when the process ends.
  child.send(inspection, () => {});
  return new Promise<InspectionAnswers[Kind]>((resolve, reject) => {
    const fail = (how: string): void =>
      reject(new LockstepError('compute-failed', `The process that builds the networks ${how}.`));
    child.on('message', (message: { answer?: InspectionAnswers[Kind] }) => {
      const failure = failureOf(message);
      if (failure !== undefined) reject(new LockstepError(failure.code, failure.reason));
      // Under `node --watch`, Node reports the child's imports on the same channel.
      else if (message.answer !== undefined) resolve(message.answer);
    });
    child.on('error', ({ message }) => fail(`cannot start: ${message}`));
    child.once('exit', (code, signal) =>
      fail(
        child.killed
          ? `did not answer within ${timeoutMs / 1000} seconds`
          : `ended with ${signal ?? `exit code ${code}`}`,
      ),
    );
  }).finally(() => child.kill('SIGKILL'));
}

/** The bytes of a model's weights; 0 if it cannot be built, which its first worker will explain. */
export async function weighModel(
  run: RunSettings,
  recipeFile: string | undefined,
): Promise<number> {
  const summary = await inspectModel({ ask: 'summary', run, recipeFile }).catch(() => undefined);
  return Object.values(summary?.manifests ?? {}).reduce((sum, { length }) => sum + 4 * length, 0);
}
