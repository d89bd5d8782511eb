// Test files and what they import of the project, as JavaScript that Node loads at once: through
// tsx a file takes up to two seconds of a core.
import { readFile } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, transform } from 'esbuild';

/**
 * Each module goes on finding what lies beside its source. `edit` returns the text that a source
 * file counts as.
 */
const located = (edit) => ({
  name: 'located',
  setup({ onLoad, onResolve }) {
    // There is one of each package in a process.
    onResolve({ filter: /^[^./]/ }, ({ path }) =>
      path.startsWith('@lockstep/') || isAbsolute(path) ? undefined : { external: true },
    );
    onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const contents = edit(path, await readFile(path, 'utf8'));
      if (!contents.includes('import.meta.')) return { loader: 'ts', contents };
      const place = {
        'import.meta.url': pathToFileURL(path).href,
        'import.meta.dirname': dirname(path),
      };
      const define = Object.fromEntries(
        Object.entries(place).map(([name, value]) => [name, JSON.stringify(value)]),
      );
      const { code } = await transform(contents, {
        loader: 'ts',
        target: 'es2023',
        define,
        sourcemap: 'inline',
        sourcefile: basename(path),
      });
      return { contents: code };
    });
  },
});

/**
 * `entryPoints`: sources by the path that each gets in `directory`, without its extension. Returns
 * the files to run.
 */
export async function bundleTests(entryPoints, directory, edit = (_path, contents) => contents) {
  await build({
    entryPoints,
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    platform: 'node',
    target: 'node20',
    format: 'esm',
    conditions: ['source'],
    // Packages say that importing them does nothing by itself; importing a test does.
    ignoreAnnotations: true,
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'warning',
    plugins: [located(edit)],
  });
  return Object.keys(entryPoints).map((name) => join(directory, `${name}.mjs`));
}
