/** Runs the instructions of its argument in one thread, and prints four words of their output. */
import { runProbe } from './call-driver.ts';

console.log(JSON.stringify(runProbe(process.argv[2]!, [0, 0, 0], 4, { sharedBytes: 32 })));
