import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { isatty } from 'node:tty';

/**
 * Keeps the program running if nobody reads its output, the disk is full, or the terminal has
 * closed. Call it before the first output.
 */
export function outliveOutput(): void {
  // Without a listener, an error of a stream ends the process.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  // Node restores the settings of its terminals when it exits, and Node 20 crashes if one has
  // closed. So closed ones become /dev/null.
  process.once('exit', () => {
    for (const descriptor of terminals.filter((each) => !isatty(each))) {
      closeSync(descriptor);
      // The lowest free number is the one just closed.
      openSync(devNull, 'r+');
    }
  });
}
