/**
 * Gives the store a copy of tfjs-node's JavaScript, if the project has none. tfjs-node is an
 * optional dependency whose install script downloads or compiles an addon, and where that fails,
 * npm leaves the package out without a word.
 */
import { createHash } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type Logger, system } from '@lockstep/shared';
import {
  findPackage,
  type NativeKind,
  packagesFolder,
  tfjsNodePackages,
} from '../native/store/installation.ts';
import { Failure } from './failure.ts';
import { run } from './process.ts';
import { describeFiles, exclusively } from './store.ts';

/** tfjs-node, and what it requires once it is installed, but for TF.js. As in package-lock.json. */
export const npmPins = {
  '@tensorflow/tfjs-node': [
    '4.22.0',
    'uHrXeUlfgkMxTZqHkESSV7zSdKdV0LlsBeblqkuKU9nnfxB1pC6DtoyYVaLxznzZy7WQSegjcohxxCjAf6Dc7w==',
  ],
  '@tensorflow/tfjs-node-gpu': [
    '4.22.0',
    'p//NN6DGiN4hInUmIkRffaFVMcdTREUMjPyjW04J7OXvB2zBlQimj61eFKSgRrH3f5TnOfKzb0n56he/B6a4bw==',
  ],
  'google-protobuf': [
    '3.21.4',
    'MnG7N936zcKTco4Jd2PX2U96Kf9PxygAPKBug+74LHzmHXmceN16MmRcdgZv+DGef/S9YvQAfRsNCn4cjf9yyQ==',
  ],
  progress: [
    '2.0.3',
    '7PiHtLll5LdnKIMw100I+8xJXR5gW2QwWYkT6iJva0bXitZKa/XMrSbdmg3r2Xnaidz9Qumd0VPaMrZlF9V9sA==',
  ],
} as const;

const downloadMinutes = 10;

/** Returns whether there was something to do. */
export async function supplyPackages(kind: NativeKind, log: Logger): Promise<boolean> {
  if (findPackage(kind) !== undefined) return false;
  log.info(`npm has left out ${tfjsNodePackages[kind]}; downloading its JavaScript`);
  const names = [tfjsNodePackages[kind], 'google-protobuf', 'progress'] as const;
  const make = async (directory: string) => {
    await pack(names, directory);
    const manifests: string[] = [];
    for (const name of names) manifests.push(await unpack(name, directory));
    return { files: await describeFiles(directory, manifests) };
  };
  await exclusively(packagesFolder(kind), log, (replace) => replace(make));
  return true;
}

/** By npm, so that its settings hold: the registry, its token, the proxy, the cache. */
async function pack(names: readonly (keyof typeof npmPins)[], directory: string): Promise<void> {
  const args = [
    'pack',
    '--ignore-scripts',
    '--loglevel=error',
    ...names.map((name) => `${name}@${npmPins[name][0]}`),
  ];
  // Not as an argument, which would need quotes for Windows: there npm is a batch file, which only
  // a shell starts.
  const options = {
    timeoutMs: downloadMinutes * 60_000,
    env: { ...process.env, npm_config_pack_destination: directory },
  };
  const outcome = await (system.shell === 'posix'
    ? run('npm', args, options)
    : run(`npm ${args.join(' ')}`, [], { ...options, shell: true }));
  if (outcome.ok) return;
  const output =
    /npm error (?!code|errno|syscall|type|A complete log)(.+)/.exec(outcome.errors)?.[1] ??
    outcome.errors.trim().split('\n')[0];
  const reason = outcome.missing
    ? 'there is no npm on the PATH'
    : outcome.timedOut
      ? `not within ${downloadMinutes} minutes`
      : output;
  const wanted = `${names[0]}@${npmPins[names[0]!][0]}`;
  throw new Failure(
    `npm could not download ${wanted} (${reason}); add that package to your project, without its install script.`,
  );
}

/** Returns the path of its package.json. */
async function unpack(name: keyof typeof npmPins, directory: string): Promise<string> {
  const [version, sha512] = npmPins[name];
  const file = join(directory, `${name.replace('@', '').replace('/', '-')}-${version}.tgz`);
  const hash = createHash('sha512').update(await readFile(file));
  if (hash.digest('base64') !== sha512)
    throw new Failure(
      `The downloaded ${name} ${version} does not have the expected SHA-512; check npm's registry.`,
    );
  const cwd = join(directory, 'node_modules', name);
  await mkdir(cwd, { recursive: true });
  const { extract } = await import('tar');
  await extract({ file, cwd, strip: 1, preserveOwner: false });
  await rm(file);
  return join(cwd, 'package.json');
}
