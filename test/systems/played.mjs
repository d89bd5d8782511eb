/**
 * Makes Lockstep take the ways that it takes on another system. Node and other packages still see
 * the one that they have binaries for, and `jit` the processor that has to run its code.
 */
export function play(platform, arch = process.arch) {
  for (const [name, played] of Object.entries({ platform, arch })) {
    const real = process[name];
    Object.defineProperty(process, name, {
      get() {
        const caller = new Error().stack.split('\n')[2] ?? '';
        if (caller.includes(' findInstructionSets ')) return real;
        return /node:|\/node_modules\/(?!\.cache\/|@lockstep\/)/.test(caller) ? real : played;
      },
    });
  }
}
