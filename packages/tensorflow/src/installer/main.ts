/**
 * `lockstep-native`: the command line, what is printed, the exit code, and stopping on a signal.
 */
import { plainLogger } from '@lockstep/shared';
import { readArguments } from './arguments.ts';
import { Failure, sentenceFor } from './failure.ts';
import { install } from './install.ts';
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

try {
  await install(await readArguments(process.argv.slice(2)), { log, signal: stopped.signal });
} catch (thrown) {
  const error: unknown = stopped.signal.aborted ? stopped.signal.reason : thrown;
  process.stderr.write(`lockstep-native: ${sentenceFor(error)}\n`);
  process.exitCode = error instanceof Failure ? error.exitCode : 1;
}
