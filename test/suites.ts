/**
 * What scripts/test.mjs knows about the tests. Each folder of test/ with test files is a suite, and
 * so are packages/, with the unit tests, and bench/.
 */

/** The folders that are searched for test files. */
export const testRoots: readonly string[] = ['packages', 'test', 'bench'];

/** The suites of `npm test`. `npm run test:all` adds the others. */
export const quickSuites: readonly string[] = [
  'packages',
  'repository',
  'simulation',
  'smoke',
  'fast-paths',
];

/** The files of other suites, and of side features, that `npm test` runs too. */
export const quickFiles: readonly string[] = [
  'packages/data/src/images/pixel-cache.test.ts',
  'packages/data/src/pairs/infer-pairings.test.ts',
  'packages/data/src/pixels/pixels.test.ts',
  'packages/data/src/tables/time-order.test.ts',
  'packages/worker/src/networks/recurrent/scan.test.ts',
  'packages/worker/src/networks/weight-settings.test.ts',
  'test/compatibility/jit-runs.test.ts',
  'test/fit/compare-copy.test.ts',
  'test/jit/calling-convention.test.ts',
  'test/jit/operations.test.ts',
  'test/jit/random-graphs.test.ts',
  'test/jit/sweeps.test.ts',
  'test/lifecycle/long-runs.test.ts',
];

/**
 * The folders and files of the quick suites that `npm test` leaves to `npm run test:all`, to stay
 * within two minutes. They test features that the main job, a GAN on MNIST, does not need, or
 * what its smoke test covers too. The training loop, checkpoints, the run directory, the mirror,
 * the reader of MNIST and the server of the metrics never belong here.
 */
export const sideFeatures: readonly string[] = [
  'packages/coordinator/src/commands/doctor/',
  'packages/coordinator/src/machine/local-workers/backend-check.test.ts',
  'packages/coordinator/src/planning/initial-weights/',
  'packages/coordinator/src/reporting/live/',
  'packages/data/src/archives/',
  'packages/data/src/arrays/arrays.isolated.test.ts',
  'packages/data/src/chats/',
  'packages/data/src/compare-readings.test.ts',
  'packages/data/src/images/',
  'packages/data/src/labels/',
  'packages/data/src/layouts/',
  'packages/data/src/loading/captions.isolated.test.ts',
  'packages/data/src/loading/downloads.isolated.test.ts',
  'packages/data/src/loading/image-folder.isolated.test.ts',
  'packages/data/src/media/',
  'packages/data/src/pairs/',
  'packages/data/src/pixels/',
  'packages/data/src/plan-data.test.ts',
  'packages/data/src/rows/',
  'packages/data/src/tables/',
  'packages/data/src/text/',
  'packages/models/src/bases/',
  'packages/models/src/export/',
  'packages/models/src/formats/',
  'packages/models/src/hub/',
  'packages/models/src/inference/',
  'packages/models/src/recipes/built-in-copy.test.ts',
  'packages/models/src/recipes/recipe-file.test.ts',
  'packages/outputs/',
  'packages/shared/src/numbers/threads/',
  'packages/shared/src/optimizer/tensorflow.isolated.test.ts',
  'packages/shared/src/program/http/network.isolated.test.ts',
  'packages/shared/src/protocol/transport/channels.test.ts',
  'packages/shared/src/protocol/transport/curve.test.ts',
  'packages/tensorflow/src/repairs/gradients.isolated.test.ts',
  'packages/tensorflow/src/wasm/kernel-calls.wasm.test.ts',
  'packages/tensorflow/src/load/inference.isolated.test.ts',
  'packages/tensorflow/src/load/load-tensorflow.test.ts',
  'packages/tensorflow/src/wasm/wasm.wasm.test.ts',
  'packages/tensorflow/src/native/binding/',
  'packages/tensorflow/src/installer/',
  'packages/tensorflow/src/wasm/kernels/',
  'packages/worker/src/compute/generation/',
  'packages/worker/src/compute/recipe/inference.isolated.test.ts',
  'packages/worker/src/metrics/gpus.test.ts',
  'packages/worker/src/networks/',
  'packages/worker/src/team/team.wasm.test.ts',
  'test/repository/dashboards.test.ts',
  'test/repository/links.test.ts',
  'test/repository/runner.test.ts',
];

/** Whether `npm test` runs a test file, given its path from the root. */
export function isQuick(file: string): boolean {
  if (quickFiles.includes(file)) return true;
  return (
    quickSuites.includes(findSuite(file)) && !sideFeatures.some((path) => file.startsWith(path))
  );
}

/**
 * In these suites, files share a process, since loading the same modules again takes longer than
 * most tests do. In the other suites, each file has its own process.
 */
export const sharingSuites: readonly string[] = [
  'packages',
  'repository',
  'commands',
  'data',
  'fast-paths',
  'language-models',
  'numerics',
  'privacy',
  'recipes',
];

/** Quick files of other suites that share a process, by what they have in common. */
const quickGroups: Readonly<Record<string, readonly string[]>> = {
  'training here': [
    'test/compatibility/jit-runs.test.ts',
    'test/lifecycle/long-runs.test.ts',
    'test/smoke/built-in-recipes.test.ts',
    'test/smoke/flags.test.ts',
    'test/smoke/same-bits.test.ts',
    'test/smoke/settings.test.ts',
  ],
  'generated code': [
    'test/jit/calling-convention.test.ts',
    'test/jit/random-graphs.test.ts',
    'test/jit/sweeps.test.ts',
  ],
  'a script': ['test/fit/compare-copy.test.ts', 'test/smoke/fit.test.ts'],
};

/** Returns the suite of a test file, given its path from the root. */
export function findSuite(file: string): string {
  return file.replace(/^test\//, '').split('/')[0]!;
}

/**
 * Returns a key that is equal for the test files that may share a process. `*.isolated.test.ts`
 * shares with no file, and `*.wasm.test.ts` only with files of the same ending.
 */
export function findGroup(file: string): string {
  const group = Object.keys(quickGroups).find((name) => quickGroups[name]!.includes(file));
  if (group !== undefined) return group;
  const suite = findSuite(file);
  if (!sharingSuites.includes(suite) || file.endsWith('.isolated.test.ts')) return file;
  const folder = file.split('/').slice(0, 2).join('/');
  return file.endsWith('.wasm.test.ts') ? `${folder}/wasm` : folder;
}
