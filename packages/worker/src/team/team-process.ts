/**
 * A process of a team. It has a process group of its own, so that Ctrl-C reaches the worker alone,
 * and ends when the worker does.
 */
import { fork } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fromReason, killFirst, LockstepError, watchMemoryKills } from '@lockstep/shared';
import type { Ask, Reply } from './messages.ts';

/** Error of a request to a process that ended before it answered. */
export class ProcessEnded extends Error {}

export interface TeamProcess {
  /**
   * Sends a request. Answers come in the order of requests. Rejects with `ProcessEnded`, or with
   * the process's own LockstepError.
   */
  readonly ask: Ask;
  /**
   * Resolves when the process has ended, with the signal or exit code: 'SIGKILL', 'exit code 5'.
   */
  readonly ended: Promise<string>;
  kill(): void;
}

/**
 * Starts one process of a team. `launcher`: a command that starts the process, if any
 * (`findLauncher`).
 */
export function startTeamProcess(launcher: readonly string[]): TeamProcess {
  // compute-process.ts in the sources, compute-process.js in dist.
  const program = new URL(
    `compute-process${extname(new URL(import.meta.url).pathname)}`,
    import.meta.url,
  );
  const [command, ...args] = [...launcher, process.execPath, ...process.execArgv] as [
    string,
    ...string[],
  ];
  const wasKilledForMemory = watchMemoryKills();
  const child = fork(fileURLToPath(program), {
    execPath: command,
    execArgv: args,
    // Lets messages contain bytes.
    serialization: 'advanced',
    detached: true,
  });
  killFirst(child.pid);
  const asked: {
    readonly settle: (reply: Reply) => void;
    readonly fail: (error: Error) => void;
  }[] = [];
  let how: string | undefined;
  child.on('message', (message: object) => {
    // Under `node --watch`, Node reports the child's imports on the same channel.
    if ('answer' in message || 'failed' in message) asked.shift()!.settle(message as Reply);
  });
  const ended = new Promise<string>((resolve) => {
    const end = (description: string): void => {
      how ??= description;
      resolve(how);
      for (const { fail } of asked.splice(0)) fail(new ProcessEnded(how));
    };
    // 'exit' does not follow when the process could not be started at all.
    child.once('error', ({ message }) => end(message));
    child.once('exit', (code, signal) => {
      const lackedMemory = signal === 'SIGKILL' && !child.killed && wasKilledForMemory();
      const cause = 'killed for lack of memory: give the worker more memory, or lower --processes';
      end(lackedMemory ? cause : (signal ?? `exit code ${code}`));
    });
  });
  return {
    async ask(question) {
      if (how !== undefined) throw new ProcessEnded(how);
      const replied = new Promise<Reply>((settle, fail) => asked.push({ settle, fail }));
      // A message that is lost is noticed when the process ends.
      child.send(question, () => {});
      const reply = await replied;
      if ('answer' in reply) return reply.answer as never;
      throw reply.code === undefined
        ? new Error(reply.failed.reason)
        : new LockstepError(reply.code, fromReason(reply.failed));
    },
    ended,
    kill: () => void child.kill('SIGKILL'),
  };
}
