/** `@lockstep/data/writers`: an entry of their own, so that only their users load their libraries. */
export { writeMidi } from './music/write-midi.ts';
export { writeGif } from './video/write-gif.ts';
