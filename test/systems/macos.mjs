// Preloaded, plays macOS.
import koffi from 'koffi';
import { play } from './played.mjs';

play('darwin');

// Two functions of its C library, in terms of those of Linux.
const [anonymousOnMacos, anonymousOnLinux] = [0x10_00, 0x20];
const { load } = koffi;
koffi.load = (path) => {
  const library = load(path);
  function func(declaration, ...rest) {
    if (declaration.includes(' sys_icache_invalidate(')) return () => {};
    const real = library.func(declaration, ...rest);
    if (!declaration.includes(' mmap(')) return real;
    return (...given) => real(...given.with(3, given[3] ^ anonymousOnMacos ^ anonymousOnLinux));
  }
  return { func, symbol: (...given) => library.symbol(...given) };
};
