/**
 * Loaded into a program before it starts (`node --import`): writes to the file that
 * LOCKSTEP_HELD_FILE names for how long, at most, its event loop was held between two turns, in
 * milliseconds of processor time. That is the program's own doing, however busy the machine is. It
 * begins when that file is there, since loading the program is not what is measured.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

const file = process.env.LOCKSTEP_HELD_FILE;
// proc(5): the first number is the time that the main thread has spent on a processor, in
// nanoseconds.
const processorMs = () =>
  Number(readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'latin1').split(' ')[0]) / 1e6;
let longestMs = 0;
let startMs = processorMs();

const look = () => {
  const heldMs = processorMs() - startMs;
  if (heldMs > longestMs && existsSync(file)) writeFileSync(file, String((longestMs = heldMs)));
  startMs = processorMs();
  setTimeout(look, 0).unref();
};
look();
