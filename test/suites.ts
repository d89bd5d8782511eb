/**
 * What scripts/test.mjs knows about the tests. Each folder of test/ with test files is a suite, and
 * so are packages/, with the unit tests, and bench/.
 */

/** The folders that are searched for test files. */
export const testRoots: readonly string[] = ['packages', 'test', 'bench'];

/** The suites of `npm test`. `npm run test:all` adds the others. */
export const quickSuites: readonly string[] = ['packages', 'repository', 'simulation', 'smoke'];

/** The files of other suites, and of side features, that `npm test` runs too. */
export const quickFiles: readonly string[] = [
  'packages/data/src/images/pixel-cache.test.ts',
  'packages/data/src/pairs/infer-pairings.test.ts',
  'packages/worker/src/networks/recurrent/scan.test.ts',
  'test/compatibility/jit-runs.test.ts',
  'test/jit/calling-convention.test.ts',
  'test/jit/random-graphs.test.ts',
  'test/lifecycle/long-runs.test.ts',
];

/**
 * The folders and files of the quick suites that `npm test` leaves to `npm run test:all`, to stay
 * within two minutes. They test features that the main job, a GAN on MNIST, does not need, or
 * what its smoke test covers too. The training loop, checkpoints, the run directory, the mirror,
 * the reader of MNIST and the server of the metrics never belong here.
 */
export const sideFeatures: readonly string[] = [
  'packages/coordinator/src/machine/local-workers/backend-check.test.ts',
  'packages/coordinator/src/reporting/live/',
  'packages/coordinator/src/training/arithmetic/rounded-weights.test.ts',
  'packages/data/src/archives/',
  'packages/data/src/arrays/arrays.isolated.test.ts',
  'packages/data/src/chats/',
  'packages/data/src/images/',
  'packages/data/src/labels/',
  'packages/data/src/layouts/',
  'packages/data/src/legacy/',
  'packages/data/src/loading/captions.isolated.test.ts',
  'packages/data/src/loading/downloads.isolated.test.ts',
  'packages/data/src/loading/image-folder.isolated.test.ts',
  'packages/data/src/loading/published.isolated.test.ts',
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
  'packages/tensorflow/src/repairs/gradients.test.ts',
  'packages/tensorflow/src/wasm/kernel-calls.wasm.test.ts',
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
  'language-models',
  'numerics',
  'privacy',
  'recipes',
];

/** Returns the suite of a test file, given its path from the root. */
export function findSuite(file: string): string {
  return file.replace(/^test\//, '').split('/')[0]!;
}

/**
 * Returns a key that is equal for the test files that may share a process. `*.isolated.test.ts`
 * shares with no file, and `*.wasm.test.ts` only with files of the same ending.
 */
export function findGroup(file: string): string {
  const suite = findSuite(file);
  if (!sharingSuites.includes(suite) || file.endsWith('.isolated.test.ts')) return file;
  const folder = file.split('/').slice(0, 2).join('/');
  return file.endsWith('.wasm.test.ts') ? `${folder}/wasm` : folder;
}

/**
 * The duration of the slowest files, in seconds, while four run at a time. They start first, and a
 * test in them counts as hung after four times that duration instead of five minutes.
 */
export const slowFiles: Readonly<Record<string, number>> = {
  'test/gpu/stand-in/failures.test.ts': 210,
  'test/installation/one-package.test.ts': 160,
  'test/installation/packages.test.ts': 160,
  'test/histories/histories.test.ts': 160,
  'test/installation/readme.test.ts': 160,
  'test/systems/jit.test.ts': 160,
  'test/compatibility/releases.test.ts': 150,
  'test/jit/recipes.test.ts': 150,
  'test/commands/advice.test.ts': 140,
  'test/browser/drawing-page.test.ts': 130,
  'test/gpu/stand-in/machines.test.ts': 130,
  'test/systems/same-bits.test.ts': 130,
  'test/gpu/stand-in/replicas.test.ts': 120,
  'test/gpu/stand-in/rounds.test.ts': 120,
  'test/systems/life.test.ts': 120,
  'test/lifecycle/mirror.test.ts': 120,
  'test/numerics/layers/layers.isolated.test.ts': 120,
  'test/network/mesh.test.ts': 120,
  'test/recipes/second-stage.test.ts': 120,
  'test/privacy/privacy.test.ts': 110,
  'test/commands/plan-values.isolated.test.ts': 110,
  'test/gpu/stand-in/main-job.test.ts': 100,
  'test/network/keys.test.ts': 100,
  'test/lifecycle/faults.test.ts': 100,
  'test/gpu/stand-in/recipes.test.ts': 100,
  'test/commands/sample.test.ts': 100,
  'test/browser/page.test.ts': 100,
  'test/lifecycle/exit-codes.test.ts': 100,
  'test/jit/main-job.test.ts': 100,
  'test/lifecycle/resume.test.ts': 90,
  'test/clusters/slurm.test.ts': 90,
  'test/lifecycle/gpus.test.ts': 90,
  'test/numerics/built-in-recipes.test.ts': 90,
  'test/recipes/frozen.test.ts': 90,
  'test/onnx/programs.test.ts': 90,
  'test/privacy/privacy-neighbours.test.ts': 90,
  'test/compatibility/old-run.test.ts': 90,
  'test/compatibility/recorded-graphs.test.ts': 90,
  'test/lifecycle/shared-machine.test.ts': 90,
  'test/data/media.test.ts': 80,
  'test/onnx/recipes.test.ts': 80,
  'test/clusters/wide-area.test.ts': 80,
  'test/commands/bad-input.isolated.test.ts': 80,
  'test/recipes/gan-classes.test.ts': 80,
  'test/gpu/gpu.test.ts': 80,
  'test/recipes/default-recipe.test.ts': 80,
  'test/language-models/gguf-base.test.ts': 80,
  'test/monitoring/real.test.ts': 80,
  'test/native/accelerator.test.ts': 80,
  'test/native/same-bits.test.ts': 80,
  'test/systems/generated-code.test.ts': 80,
  'test/webgpu/same-bits.test.ts': 80,
  'test/lifecycle/long-runs.test.ts': 30,
  'test/smoke/settings.test.ts': 30,
  'test/smoke/same-bits.test.ts': 35,
  'test/smoke/main-job.test.ts': 30,
  'packages/coordinator/src/storage/lifecycle/carry-out.isolated.test.ts': 15,
  'packages/worker/src/compute/compute.isolated.test.ts': 15,
};
