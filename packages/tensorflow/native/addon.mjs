/**
 * Where the addon's sources and Node's headers lie: tfjs-node's own in node_modules, and two files of ours beside this one.
 *
 * Responsible for: finding them, and a hash that changes when they do.
 */
import { createHash } from 'node:crypto';
import { readFile, readdir } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Failure } from './failure.mjs';
import { installCommand } from './install-command.mjs';

// Optional dependencies of this package; wherever npm put them, Node's own resolution finds them from here.
const require = createRequire(import.meta.url);

const ownSources = ['signals.cc', 'functions.cc'].map((name) => fileURLToPath(new URL(name, import.meta.url)));

export const packages = { tensorflow: '@tensorflow/tfjs-node', cuda: '@tensorflow/tfjs-node-gpu' };

function packageFile(name) {
  try {
    return require.resolve(`${name}/package.json`);
  } catch (cause) {
    throw new Failure(`${name} is not installed, an optional dependency. Run '${installCommand(name)}', and then this again.`, { cause });
  }
}

/** @returns {Promise<{ package: string, version: string, sources: string[], nodeHeaders: string, hash: string }>} */
export async function findAddon(kind) {
  const manifest = packageFile(packages[kind]);
  const headersManifest = packageFile('node-api-headers');
  const binding = join(dirname(manifest), 'binding');
  const files = (await readdir(binding)).filter((name) => /\.(cc|h)$/.test(name)).sort();
  const sources = files.filter((name) => name.endsWith('.cc')).map((name) => join(binding, name));
  if (sources.length === 0)
    throw new Failure(`${packages[kind]} holds no addon sources in ${binding}; run '${installCommand(packages[kind])}'.`);
  const hash = createHash('sha256');
  for (const name of files)
    hash
      .update(name)
      .update('\0')
      .update(await readFile(join(binding, name)));
  for (const path of [headersManifest, ...ownSources]) hash.update(await readFile(path));
  return {
    package: packages[kind],
    version: JSON.parse(await readFile(manifest, 'utf8')).version,
    sources: [...sources, ...ownSources],
    nodeHeaders: join(dirname(headersManifest), 'include'),
    hash: hash.digest('hex'),
  };
}
