// Compiles the packages and bundles the pages: `npm run build`. A bin whose build is missing or
// stale passes --if-changed, since another one may have built while it waited.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  hashSources,
  isBuildCurrent,
  nameBuild,
  stampBuild,
} from '../packages/shared/start/build-stamp.js';
import { listBuildsInUse } from '../packages/shared/start/builds-in-use.js';
import { spellAsLinks, whyNotInstalled } from '../packages/shared/start/installation.js';
import { lockBuild } from './build-lock.mjs';
import { checkedEntry, entries, forwardingEntry, writeRootEntries } from './entries.mjs';
import { zodAsOneFile } from './zod-as-one-file.mjs';

const clone = dirname(dirname(fileURLToPath(import.meta.url)));
const notInstalled = whyNotInstalled(clone, { withTools: true });
if (notInstalled !== undefined) fail(notInstalled);
try {
  await lockBuild(join(clone, 'packages/shared/dist/.build-lock'));
} catch (error) {
  if (!['EACCES', 'EPERM', 'EROFS'].includes(error.code)) throw error;
  fail(
    `Lockstep has to be built, but this user cannot write to ${dirname(error.path)}: ask its owner to run 'npm run build' in ${clone}.`,
  );
}
if (!existsSync(join(clone, 'node_modules/esbuild')))
  fail(`What compiles Lockstep is not installed: run 'npm ci --include=dev' in ${clone} first.`);
await import('./link-packages.mjs');
const root = spellAsLinks(clone);
if (process.argv.includes('--if-changed')) {
  if (isBuildCurrent(root)) process.exit(0);
  console.error('Building Lockstep.');
}
const sourceHashes = hashSources(root);
const buildName = nameBuild(root);
const bundlesOf = (name) => join(root, 'packages', name, 'dist/bundle');
// Not within dist/bundle: after a checkout of 0.17.0, its build would fail on a folder there.
const buildsOf = (name) => join(root, 'packages', name, 'dist/builds');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const packages = [
  'shared',
  'compiler',
  'data',
  'models',
  'tensorflow',
  'outputs',
  'coordinator',
  'worker',
].map((name) => `packages/${name}`);
// Types are checked by `npm run check`: here that would take two thirds of the time. Each further
// checker would resolve the same types again.
const flags = ['-b', '--noCheck', '--checkers', '1'];
const compiler = spawn(process.execPath, [join(root, 'scripts/tsc.mjs'), ...flags, ...packages], {
  // The compiler is written in Go. Collecting garbage this often, it takes 400 MB instead of 640,
  // and a tenth longer.
  env: { GOGC: '50', ...process.env },
  stdio: ['ignore', 2, 2],
});
const [status] = await once(compiler, 'exit');
if (status !== 0) fail('Lockstep could not be compiled: see the messages above.');

const { build } = await import('esbuild');
// Bundles name their sources from this folder, wherever the build was started.
const node = {
  absWorkingDir: root,
  bundle: true,
  platform: 'node',
  target: 'node20',
  format: 'esm',
  write: false,
};

// All packages load zod as one file (packages/shared/src/program/zod.ts). More than half of zod is
// translations of its messages; the English ones are imported by their own path, and stay.
const withoutTranslations = {
  name: 'without-translations',
  setup: ({ onLoad }) => onLoad({ filter: /zod.v4.locales.index\.js$/ }, () => ({ contents: '' })),
};
const zodSource = join(root, 'packages/shared/src/program/zod.ts');
const zodFolder = dirname(createRequire(zodSource).resolve('zod/package.json'));
const zod = await build({
  ...node,
  plugins: [withoutTranslations],
  entryPoints: [zodSource],
  outfile: join(bundlesOf('shared'), 'zod.js'),
  banner: { js: `/* zod\n\n${readFileSync(join(zodFolder, 'LICENSE'), 'utf8')}*/` },
});
for (const { path, text } of zod.outputFiles) writeIfChanged(path, text);

// A bundle has the version of its code, whatever package.json says later.
const withVersion = {
  name: 'with-version',
  setup: ({ onLoad }) =>
    onLoad({ filter: /shared.src.program.version\.ts$/ }, () => ({
      contents: `export const version = '${version}';`,
    })),
};

// A bundle imports the other packages from its own build, whatever is built later:
// `@lockstep/data/core` becomes `@lockstep/data/builds/BUILD/core.js`.
const withinBuild = {
  name: 'within-build',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^@lockstep\// }, ({ path }) => {
      const [, name, entry = 'index'] = path.split('/');
      if (programs[name]?.[entry] === undefined) return undefined;
      return { path: `@lockstep/${name}/builds/${buildName}/${entry}.js`, external: true };
    }),
};

/**
 * What Node loads of each package: few files, since a program of two hundred takes half a second of
 * a core to load. Other packages stay outside: so there is one of each in a process, and one
 * LockstepError.
 *
 * The files of a build lie side by side in dist/builds/BUILD, which no later build of other sources
 * writes to. So a running program finds its late imports, its threads and its workers as they were
 * at its start. dist/bundle has the entries, which lead to the newest build.
 */
const programs = {
  shared: {
    index: 'index',
    thread: 'numbers/threads/thread',
    'list-cuda-devices': 'machine/list-cuda-devices',
  },
  compiler: { index: 'index' },
  data: {
    index: 'index',
    core: 'core',
    chats: 'chats/index',
    inputs: 'inputs/index',
    media: 'media/index',
    pairs: 'pairs/index',
    tables: 'tables/index',
    writers: 'media/writers',
  },
  models: { index: 'index', core: 'core', authoring: 'recipes/authoring' },
  tensorflow: {
    index: 'index',
    'lockstep-native': 'installer/main',
    'train-one-step': 'installer/train-one-step',
    trial: 'jit/runtime/trial',
    'compile-thread': 'cuda/compile-thread',
  },
  outputs: {
    index: 'index',
    core: 'core',
    export: 'export/index',
    predict: 'predict',
    'quality-features': 'image/quality-features',
  },
  coordinator: {
    'library-index': 'index',
    'library-node': 'node',
    main: 'main',
    'data-thread': 'training/data/data-thread',
    'health-thread': 'reporting/http/health-thread',
  },
  worker: {
    main: 'main',
    'compute-process': 'team/compute-process',
    'check-backend': 'compute/checks/check-backend',
    'inspect-model': 'compute/checks/inspect-model',
  },
};
/** What lies beside the entries of a package, given its bundles. */
const addedFiles = {
  // For packages/shared/start/current-build.js, which imports no bundle.
  shared: () => ({ 'version.json': JSON.stringify({ version, build: buildName }) }),
  coordinator: (outputs) =>
    Object.assign(
      ...entries.map((entry) => checkedEntry(entry, outputs.get(`library-${entry}.js`).exports)),
    ),
};
/** The files of each package's dist/bundle, with their texts. */
const entryFiles = new Map();
for (const [name, files] of Object.entries(programs)) {
  const entryPoints = Object.entries(files).map(([out, file]) => ({
    out,
    in: join(root, 'packages', name, 'src', `${file}.ts`),
  }));
  const outdir = join(buildsOf(name), buildName);
  const { metafile, outputFiles } = await build({
    ...node,
    plugins: [zodAsOneFile, withVersion, withinBuild],
    splitting: true,
    packages: 'external',
    entryPoints,
    outdir,
    metafile: true,
    sourcemap: true,
    sourcesContent: false,
  });
  for (const { path, text } of outputFiles) writeIfChanged(path, text);
  const outputs = new Map(
    Object.entries(metafile.outputs).map(([file, output]) => [basename(file), output]),
  );
  // A build of the same sources by another esbuild may have left other parts.
  removeOthers(outdir, [...outputs.keys()]);
  const forwarding = Object.keys(files).map((out) => [
    `${out}.js`,
    forwardingEntry(buildName, `${out}.js`),
  ]);
  entryFiles.set(name, { ...Object.fromEntries(forwarding), ...addedFiles[name]?.(outputs) });
}

// All packages are bundled: from now on, programs that start get this build.
for (const [name, files] of entryFiles)
  for (const [file, text] of Object.entries(files))
    writeIfChanged(join(bundlesOf(name), file), text);
const keptBuilds = [buildName, ...listBuildsInUse(root)];
for (const [name, files] of entryFiles) {
  removeOthers(bundlesOf(name), [...Object.keys(files), 'zod.js']);
  removeOthers(buildsOf(name), keptBuilds);
  const [sources, declarations] = ['src', 'dist'].map((folder) =>
    join(root, 'packages', name, folder),
  );
  for (const file of readdirSync(declarations, { recursive: true }))
    if (file.endsWith('.d.ts') && !existsSync(join(sources, file.replace('.d.ts', '.ts'))))
      rmSync(join(declarations, file), { force: true });
}

// The manual, for who has installed the packages: sentences lead there
// (packages/shared/src/program/manual.ts). Decisions and images stay here.
const manualParts = ['start', 'guides', 'reference', 'benchmarks'];
for (const part of manualParts) {
  const manual = join(root, 'packages/shared/docs', part);
  mkdirSync(manual, { recursive: true });
  const pages = readdirSync(join(root, 'docs', part));
  for (const name of pages) copyFileSync(join(root, 'docs', part, name), join(manual, name));
  removeOthers(manual, pages);
}
removeOthers(join(root, 'packages/shared/docs'), manualParts);

const require = createRequire(join(root, 'packages/outputs/package.json'));
const settings = { bundle: true, minify: true, target: 'es2023', logLevel: 'warning' };
const folders = (name, folder) => [
  join(root, 'packages', name, 'src', folder),
  join(root, 'packages', name, 'dist', folder),
];

const [page, outdir] = folders('coordinator', 'reporting/page');
await build({
  ...settings,
  entryPoints: ['page.ts', 'page.css'].map((name) => join(page, name)),
  outdir,
});
for (const name of ['page.html', 'icon.svg']) copyFileSync(join(page, name), join(outdir, name));
// Its licence wants to go where it goes.
copyFileSync(
  createRequire(join(page, 'page.ts')).resolve('uplot/LICENSE'),
  join(outdir, 'uplot-LICENSE.txt'),
);

// What `coordinator export` puts beside a model. Of the other packages it uses what is
// pure; the rest, and their packages, fall away.
const [drawing, drawingOut] = folders('outputs', 'export/page');
const entryPoints = [
  ...['page.ts', 'page.css'].map((name) => ({ in: join(drawing, name), out: 'page' })),
  ...['translation-worker', 'networks'].map((out) => ({ in: join(drawing, `${out}.ts`), out })),
  // What a recipe file imports as `lockstep`, there as in Node.
  { in: join(root, 'packages/models/src/recipes/authoring.ts'), out: 'authoring' },
];
const external = ['shared', 'models', 'data', 'outputs']
  .flatMap((name) => Object.keys(require(`@lockstep/${name}/package.json`).dependencies))
  .filter((name) => !/tfjs|tokenizers|omggif|midi-file|@lockstep/.test(name));
// Decoders and scores are loaded when they are needed, which is never in a browser.
const lazyPackages = ['data', 'outputs'].map((name) => join(root, 'packages', name));
const withoutReaders = {
  name: 'without-readers',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\./ }, ({ kind, importer }) =>
      kind === 'dynamic-import' && lazyPackages.some((folder) => importer.startsWith(folder))
        ? { external: true }
        : undefined,
    ),
};
// A file with pure functions may import Node's modules for its others, which fall away.
const withoutUnusedNode = {
  name: 'without-unused-node',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^node:/ }, () => ({ external: true, sideEffects: false })),
};
const drawn = await build({
  plugins: [withoutReaders, withoutUnusedNode],
  ...settings,
  entryPoints,
  outdir: drawingOut,
  format: 'esm',
  external,
  conditions: ['source'],
  metafile: true,
});
const [needed] = Object.values(drawn.metafile.outputs).flatMap(({ imports }) =>
  imports.filter(({ kind }) => kind === 'import-statement'),
);
if (needed !== undefined)
  throw new Error(
    `The page beside an exported model imports '${needed.path}', which browsers cannot load.`,
  );
for (const name of ['page.html', 'icon.svg'])
  copyFileSync(join(drawing, name), join(drawingOut, name));
const simd = 'tfjs-backend-wasm-simd.wasm';
copyFileSync(
  join(dirname(require.resolve('@tensorflow/tfjs-backend-wasm')), simd),
  join(drawingOut, simd),
);
// A project that links to the clone gets this build, and no package made of an earlier one stays.
writeRootEntries(root, '../packages');
stampBuild(root, sourceHashes);

function fail(sentence) {
  console.error(sentence);
  process.exit(1);
}

/** A running program may be reading a file that is built again with the same text. */
function writeIfChanged(file, text) {
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

/** Removes what earlier builds left. */
function removeOthers(directory, names) {
  for (const name of readdirSync(directory))
    if (!names.includes(name)) rmSync(join(directory, name), { recursive: true, force: true });
}
