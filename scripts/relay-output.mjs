// Runs a command with its output in a file, which it finds as $LOCKSTEP_OUTPUT_FILE, and shows that
// file as it grows: `node scripts/relay-output.mjs COMMAND...`. Node makes a pipe non-blocking for
// all processes that share it, and tee or echo then fail if its reader is slow. Writing to a file
// never does, so the exit status is the command's own, whoever reads.
import { spawn } from 'node:child_process';
import { mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';

const [command, ...args] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), 'lockstep-output-'));
process.on('exit', () => rmSync(directory, { recursive: true }));
const path = join(directory, 'output.log');
const written = openSync(path, 'a');
const read = openSync(path, 'r');

// A reader that has gone misses the rest, and the command goes on.
process.stdout.on('error', () => {});
function relay() {
  for (;;) {
    const bytes = Buffer.allocUnsafe(2 ** 16);
    const length = readSync(read, bytes);
    if (length === 0) return;
    process.stdout.write(bytes.subarray(0, length));
  }
}

const child = spawn(command, args, {
  stdio: ['inherit', written, written],
  env: { ...process.env, LOCKSTEP_OUTPUT_FILE: path },
});
const relaying = setInterval(relay, 200);
const passOn = (signal) => child.kill(signal);
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
for (const signal of signals) process.on(signal, passOn);
child.on('exit', (code, signal) => {
  for (const each of signals) process.off(each, passOn);
  clearInterval(relaying);
  relay();
  process.exitCode = code ?? 128 + constants.signals[signal];
});
