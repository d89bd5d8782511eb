// Preloaded by tests and benchmarks: whatever begins with a source of the project, a process or a
// thread, runs it through tsx. What does not, such as a test (scripts/bundle-tests.mjs), starts
// several times as fast without.
import Module from 'node:module';

if (process.argv[1]?.endsWith('.ts')) (await import('tsx/esm/api')).register();

// With --enable-source-maps, Node would read the maps of dependencies too. Those of TF.js take
// almost as long as TF.js itself.
const compile = Module.prototype._compile;
Module.prototype._compile = function (text, file, ...rest) {
  const end = file.includes('node_modules') ? text.lastIndexOf('\n//# sourceMappingURL=') : -1;
  const isLastLine =
    end !== -1 &&
    !text
      .slice(end + 1)
      .trimEnd()
      .includes('\n');
  return compile.call(this, isLastLine ? text.slice(0, end) : text, file, ...rest);
};
