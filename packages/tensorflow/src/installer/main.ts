/**
 * `lockstep-native`: the command line, what is printed, the exit code, and stopping on a signal.
 */
import { LockstepError, plainLogger } from '@lockstep/shared';
import { readArguments } from './arguments.ts';
import { Failure, sentenceFor } from './failure.ts';
import { install, type Request } from './install.ts';
import { killChildren } from './process.ts';

const log = plainLogger((line) => process.stdout.write(`${line}\n`));

const stopped = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  // Not `once`: npm passes a terminal's Ctrl-C on, and that copy would interrupt the clean-up.
  process.on(signal, () => {
    stopped.abort(
      new Failure(
        `Stopped by ${signal}; what was installed before is untouched, and the download will resume.`,
      ),
    );
    killChildren();
  });
}

let request: Request | undefined;
try {
  request = await readArguments(process.argv.slice(2));
  await install(request, { log, signal: stopped.signal });
} catch (thrown) {
  const error: unknown = stopped.signal.aborted ? stopped.signal.reason : thrown;
  process.stderr.write(`lockstep-native: ${sentenceFor(error)}\n`);
  // Exit code 2: the command line; 1: everything else.
  process.exitCode = request === undefined && error instanceof LockstepError ? error.exitCode : 1;
}
