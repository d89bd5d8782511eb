// Preloaded, makes Lockstep take the ways that it takes on macOS. Node and other packages still see the system that they have binaries for.
const { platform } = process;

Object.defineProperty(process, 'platform', {
  get() {
    const caller = new Error().stack.split('\n')[2] ?? '';
    return /node:|\/node_modules\/(?!\.cache\/|@lockstep\/)/.test(caller) ? platform : 'darwin';
  },
});
