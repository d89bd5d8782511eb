/**
 * `npm run test:gpu -- --archive FILE`: all that this test needs, in one file, for machines without
 * internet and npm. It runs there as it does here, from the same folders, with this Node.
 *
 * Responsible for: what goes into it, and the script that starts it.
 */
import { existsSync } from 'node:fs';
import { cp, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { basename, isAbsolute, join, relative, resolve } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { storeDirectory } from '../../packages/tensorflow/src/native/store/store-directory.ts';
import {
  nativeCommand,
  type NativeKind,
} from '../../packages/tensorflow/src/native/store/installation.ts';
import { root, run } from '../../bench/processes.ts';

const folder = 'lockstep-gpu';
const builds: readonly NativeKind[] = ['cuda', 'tensorflow'];
/**
 * The project's own files in the archive: Lockstep itself, this test, and what it shares with
 * others.
 */
const own = [
  'package.json',
  'tsconfig.json',
  'tsconfig.base.json',
  // The text that `gpt` learns.
  'LICENSE',
  'examples/short-run.json',
  'packages',
  'bench',
  'test/gpu',
  'test/jit',
  'test/support',
];
/** Packages in the archive that run TypeScript. */
const tools = ['tsx', 'esbuild', '@esbuild'].map((name) => join('node_modules', name));
/** What the checks of `jit` never load. It is most of the packages' bytes. */
const unusedByJit = [
  // Other backends, and TensorFlow.js but for its bundles for Node.
  /^node_modules\/(webgpu|core-js|@tensorflow\/tfjs-(node|node-gpu|backend-webgpu))$/,
  /^node_modules\/@tensorflow\/[^/]+\/(src|dist\/(?![^/]+\.(node\.js|wasm)$))/,
  // Buckets, recipes in TypeScript, and decoders of media.
  /^node_modules\/(@aws-sdk|@smithy|@swc|@jsquash|@wasm-audio-decoders|libheif-js|\w+-decoder)(\/|$)/,
  // The page beside an exported model.
  /^packages\/outputs\/dist\/export$/,
  // Binaries for other machines, and what builds them.
  /^node_modules\/.*\/musl[-_]/,
  /^node_modules\/zeromq\/build\/.*\/\d+$/,
  /^node_modules\/(google-protobuf|node-addon-api|@mapbox\/[^/]+|koffi\/(doc|vendor))$/,
  /^node_modules\/cmake-ts\/build\/(?!loader)/,
  // Documents, types and tests.
  /\/(readme|changelog|history)\.md$/i,
  /^node_modules\/(@types\/|[^/]+\/test$)/,
  /\.(d\.[cm]?ts|test\.ts|tsbuildinfo)$/,
];
/** tar chooses the compression by the ending. */
const endings = ['.tar.xz', '.tar.gz', '.tar'];
/** Two large blocks, side by side, and a filter for machine code, of which Node mostly consists. */
const xzOptions = '--threads=2 --block-size=120MiB --x86 --lzma2=preset=6,dict=32MiB';
const packingMs = 3_600_000;

const scriptFor = (flags: string): string => `#!/bin/sh
# Whether Lockstep keeps its promises on this machine's GPUs. It takes the options of \`npm run test:gpu\`: --help lists them.
cd "$(dirname "$0")" && exec ./node --conditions=source --import tsx test/gpu/main.ts ${flags}"$@"
`;

/**
 * Writes the archive, with TensorFlow if `backends` names it or, without names, if it was built
 * here. Resolves to a sentence that says how the archive is used.
 */
export async function writeArchive(
  file: string,
  backends: readonly string[] | undefined,
): Promise<string> {
  if (!endings.some((ending) => file.endsWith(ending)))
    throw new LockstepError(
      'usage',
      `--archive takes a file that ends in ${endings.join(', ')}, not '${file}'.`,
    );
  const isForJit = backends?.join() === 'jit';
  const filter = (path: string): boolean =>
    isNeeded(path) &&
    !(isForJit && unusedByJit.some((pattern) => pattern.test(relative(root, path))));
  const kinds = builds.filter((kind) => backends?.includes(kind) ?? isBuilt(kind));
  const missing = kinds.find((kind) => !isBuilt(kind));
  if (missing !== undefined)
    throw new LockstepError(
      'backend-unavailable',
      `--archive: there is no TensorFlow for ${missing} here. Run '${nativeCommand(missing)}' before.`,
    );
  if ((process.config.variables as { node_shared?: boolean }).node_shared === true)
    throw new LockstepError(
      'usage',
      '--archive: this Node is in several files, which other machines lack. Use one from nodejs.org.',
    );
  const archive = resolve(file);
  // The archive is put together on the disk that has to have room for it anyway.
  const parts = `${archive}.parts`;
  const directory = join(parts, folder);
  const whole = { recursive: true, verbatimSymlinks: true };
  try {
    for (const path of [...own, ...tools, ...(await installedPackages())])
      await cp(join(root, path), join(directory, path), { ...whole, filter });
    for (const kind of kinds)
      await cp(await buildDirectory(kind), join(directory, '.native', kind), whole);
    await cp(process.execPath, join(directory, 'node'));
    await writeFile(join(directory, 'test-gpu'), scriptFor(isForJit ? '--backends jit ' : ''), {
      mode: 0o755,
    });
    await run('tar', ['-caf', archive, '-C', parts, folder], {
      environment: { XZ_OPT: process.env['XZ_OPT'] ?? xzOptions },
      timeoutMs: packingMs,
    });
  } finally {
    await rm(parts, { recursive: true, force: true });
  }
  const megabytes = Math.round((await stat(archive)).size / 1e6);
  const contents = isForJit ? 'jit' : ['jit', 'webgpu', ...kinds].join(', ');
  return `${file} (${megabytes} MB, for ${contents}) runs on machines like this one: tar -xf ${basename(file)} && ${folder}/test-gpu`;
}

function isBuilt(kind: NativeKind): boolean {
  return existsSync(join(storeDirectory(), kind, 'build.json'));
}

/**
 * Directory of a built TensorFlow. Throws `backend-unavailable` if it uses a TensorFlow that lies
 * elsewhere.
 */
async function buildDirectory(kind: NativeKind): Promise<string> {
  const directory = await realpath(join(storeDirectory(), kind));
  const { files } = JSON.parse(await readFile(join(directory, 'build.json'), 'utf8')) as {
    readonly files: readonly { readonly path: string }[];
  };
  const outside = files.find(({ path }) => isAbsolute(path));
  if (outside === undefined) return directory;
  const problem = `the build for ${kind} uses ${outside.path}, which other machines lack`;
  throw new LockstepError(
    'backend-unavailable',
    `--archive: ${problem}. Run '${nativeCommand(kind)}' without --libtensorflow before.`,
  );
}

/** Folders of the packages that npm installs for users, without those inside others. */
async function installedPackages(): Promise<readonly string[]> {
  // --include replaces that of .npmrc, which would win over --omit.
  const listed = await run('npm', ['ls', '--omit=dev', '--include=prod', '--all', '--parseable'], {
    timeoutMs: packingMs,
  });
  const paths = listed
    .trim()
    .split('\n')
    .map((path) => relative(root, path))
    .filter((path) => path !== '');
  return paths.filter((path) => !paths.some((other) => path.startsWith(`${other}/`)));
}

/**
 * Whether a file of a package goes into the archive: neither source maps nor what packages bring
 * for other systems and processors.
 */
function isNeeded(path: string): boolean {
  const system = /^(darwin|linux|win32)(-\w+)?$/.exec(basename(path))?.[1];
  const processor = /zeromq[\\/]build[\\/]\w+[\\/](\w+)$/.exec(path)?.[1];
  return (
    !path.endsWith('.map') &&
    (system ?? process.platform) === process.platform &&
    (processor ?? process.arch) === process.arch
  );
}
