// Preloaded, plays macOS.
import koffi from 'koffi';
import { play } from './played.mjs';

play('darwin');

// Some functions of its C library, in terms of those of Linux.
const [anonymousOnMacos, anonymousOnLinux] = [0x10_00, 0x20];
const onLinux = (text) =>
  text
    .replace('dispatch_semaphore_wait', 'sem_wait')
    .replace('dispatch_semaphore_signal', 'sem_post');
const { load } = koffi;
koffi.load = (path) => {
  const library = load(path);
  function createSemaphore(count) {
    const semaphore = library.func('uintptr_t malloc(size_t)')(128);
    library.func('int sem_init(uintptr_t, int, uint32_t)')(semaphore, 0, count);
    return semaphore;
  }
  function func(declaration, ...rest) {
    if (declaration.includes(' sys_icache_invalidate(')) return () => {};
    if (declaration.includes(' dispatch_semaphore_create(')) return createSemaphore;
    const real = library.func(onLinux(declaration), ...rest);
    if (!declaration.includes(' mmap(')) return real;
    return (...given) => real(...given.with(3, given[3] ^ anonymousOnMacos ^ anonymousOnLinux));
  }
  return { func, symbol: (name, ...rest) => library.symbol(onLinux(name), ...rest) };
};
