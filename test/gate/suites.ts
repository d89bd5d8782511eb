/**
 * The table of test suites, which `.ci/run` and scripts/test.mjs read.
 *
 * A path is a file, or a folder if it ends in a slash. Seconds are those of two cores of an AMD
 * EPYC; scripts/test.mjs prints them after each run.
 */

/** An optional installation. `.ci/run` has a function `install_NAME` for each. */
export type Need =
  | 'chromium'
  | 'cuda'
  | 'fault_tools'
  | 'ffmpeg'
  | 'grafana'
  | 'iproute2'
  | 'native'
  | 'nodes'
  | 'onnxruntime'
  | 'prometheus'
  | 'slurm'
  | 'swiftshader'
  | 'systems'
  | 'zsh';

export interface Suite {
  readonly name: string;
  /** The suite's share of the duration of a run. */
  readonly seconds: number;
  /** The suite's test files. A file belongs to the suite that names it with the longest path. */
  readonly tests: readonly string[];
  /** A change below one of these paths selects the suite, as does a change of its own files. */
  readonly covers: readonly string[] | 'always';
  readonly needs: readonly Need[];
}

/**
 * `.ci/run` adds suites whose code has not changed until it takes this long, so that a machine that
 * is 1.5 times slower stays within half an hour.
 */
export const budgetSeconds = 1200;
/**
 * Installation, checks and the site take this long. Optional installations run meanwhile.
 */
export const setupSeconds = 235;

const e2e = (names: string): string[] => names.split(' ').map((name) => `test/e2e/${name}.test.ts`);
const standIn = (names: string): string[] =>
  names.split(' ').map((name) => `test/gpu/stand-in/${name}.test.ts`);
/** Returns the folders with these names in a package's sources. */
const sources = (name: string, folders: string): string[] =>
  folders.split(' ').map((folder) => `packages/${name}/src/${folder}/`);

export const npmTest: Suite = {
  name: 'npm-test',
  seconds: 90,
  tests: [
    'packages/',
    'test/gate/',
    'test/house/',
    'test/simulation/',
    ...e2e('same-bits'),
    'test/monitoring/dashboards.test.ts',
    'test/browser/page-of-a-run.test.ts',
  ],
  covers: 'always',
  needs: ['chromium', 'prometheus', 'zsh'],
};

export const suites: readonly Suite[] = [
  npmTest,
  {
    name: 'reference-hashes',
    seconds: 30,
    tests: [
      ...e2e('reference-runs old-run'),
      'test/native/old-run.test.ts',
      'test/house/public-surface.test.ts',
    ],
    covers: 'always',
    needs: ['native', 'nodes'],
  },
  {
    name: 'main-job',
    seconds: 150,
    tests: [
      ...e2e('five-packages http'),
      ...standIn('machines main-job'),
      'test/monitoring/real.test.ts',
      'test/native/main-job.test.ts',
    ],
    covers: 'always',
    needs: ['cuda', 'grafana', 'native', 'prometheus'],
  },
  {
    name: 'readme',
    seconds: 35,
    tests: e2e('readme'),
    covers: ['README.md', 'docs/reference/cli.md', 'examples/'],
    needs: [],
  },
  {
    name: 'lifecycle',
    seconds: 205,
    tests: e2e(
      'audit chaos dead-output exit-codes faults gpus handed-out leftovers lifecycle mirror resume stragglers',
    ),
    covers: [
      ...sources('coordinator', 'session storage commands/chaos'),
      ...sources('shared', 'disk program protocol/transport'),
      'packages/coordinator/src/reporting/log-file.ts',
      'packages/worker/',
    ],
    needs: [],
  },
  {
    name: 'data',
    seconds: 100,
    tests: [
      ...e2e(
        'colour data-advice data-fields data-formats groups large-inputs media own-data tables tables-as-they-are text inferred-data',
      ),
      'packages/coordinator/src/training/data/open-data.test.ts',
      'packages/data/src/loading/sample-files.test.ts',
      'packages/data/src/media/video/film.test.ts',
    ],
    covers: [
      'packages/data/',
      ...sources('outputs', 'media music sound table video'),
      ...sources('coordinator', 'training/data commands/predicting'),
    ],
    needs: ['ffmpeg'],
  },
  {
    name: 'native',
    seconds: 130,
    tests: ['test/native/'],
    covers: [
      ...sources('tensorflow', 'backends binding installer store'),
      ...sources('worker', 'compute'),
    ],
    needs: ['native'],
  },
  {
    name: 'fit',
    seconds: 45,
    tests: ['test/fit/'],
    covers: [
      ...sources('coordinator', 'fit training'),
      ...sources('models', 'recipes'),
      ...sources('worker', 'networks'),
    ],
    needs: [],
  },
  {
    name: 'network',
    seconds: 130,
    tests: e2e('damaged-link keys mesh other-host proxy slow-link team wire'),
    covers: [
      ...sources('shared', 'protocol protocol/transport'),
      ...sources('worker', 'mesh team wire'),
      ...sources('coordinator', 'session/keys training/wire'),
    ],
    needs: [],
  },
  {
    name: 'commands',
    seconds: 70,
    tests: e2e(
      'chosen-run export quality sample sample-numbers sample-text state-export tensorboard trace',
    ),
    covers: ['packages/outputs/', ...sources('coordinator', 'commands reporting')],
    needs: [],
  },
  {
    name: 'numerics',
    seconds: 75,
    tests: [
      'test/numerics/',
      'test/layers/',
      'packages/worker/src/compute/recipe/built-in-means.test.ts',
    ],
    covers: [
      'packages/models/',
      'packages/tensorflow/',
      'packages/shared/assembly/',
      'scripts/kernels.mjs',
      ...sources('shared', 'numbers optimizer recipe'),
    ],
    needs: ['native'],
  },
  {
    name: 'faults',
    seconds: 70,
    tests: ['test/faults/', 'test/fuzz/'],
    covers: [
      'test/simulation/',
      ...sources('coordinator', 'training/arithmetic training/core training/wire storage'),
      'packages/coordinator/src/training/runtime.ts',
      ...sources('worker', 'compute/replica core mesh wire'),
      'packages/worker/src/runtime.ts',
      ...sources('shared', 'protocol'),
    ],
    needs: ['fault_tools'],
  },
  {
    name: 'language-models',
    seconds: 75,
    tests: e2e(
      'chats chats-same-bits export-language-model fine-tuning gguf-base preferences published-weights second-stage',
    ),
    covers: [
      ...sources('models', 'bases export families/llama formats hub'),
      ...sources('data', 'chats text'),
      ...sources('outputs', 'text'),
      ...sources('shared', 'text'),
    ],
    needs: [],
  },
  {
    name: 'options',
    seconds: 20,
    tests: e2e('bad-input config recipe-errors searched-once'),
    covers: [
      ...sources('coordinator', 'options setup columns'),
      ...sources('worker', 'options'),
      ...sources('shared', 'program'),
    ],
    needs: [],
  },
  {
    name: 'stand-in',
    seconds: 60,
    tests: ['test/gpu/'],
    covers: [
      'examples/gpus.ipynb',
      ...sources('tensorflow', 'backends binding installer store'),
      ...sources('shared', 'machine'),
      'packages/models/',
    ],
    needs: ['cuda', 'native'],
  },
  {
    name: 'test-gpu',
    seconds: 50,
    tests: ['test/gpu/gpu.test.ts'],
    covers: ['test/gpu/checks.ts', 'test/gpu/main.ts', ...sources('models', 'families')],
    needs: ['cuda', 'native'],
  },
  {
    name: 'cuda-numbers',
    seconds: 70,
    tests: standIn('conformance kernels llama replicas'),
    covers: [
      'packages/tensorflow/cuda/',
      'test/gpu/stand-in/',
      ...sources('tensorflow', 'backends binding'),
      ...sources('worker', 'compute mesh'),
    ],
    needs: ['cuda', 'native'],
  },
  {
    name: 'recipes',
    seconds: 110,
    tests: ['test/e2e/'],
    covers: [
      'packages/coordinator/',
      'packages/models/',
      ...sources('shared', 'optimizer recipe'),
      ...sources('worker', 'compute networks'),
    ],
    needs: ['native'],
  },
  {
    name: 'conformance',
    seconds: 60,
    tests: ['test/conformance/', 'test/webgpu/'],
    covers: [
      'packages/data/',
      'packages/outputs/',
      'packages/shared/',
      ...sources('tensorflow', 'backends wasm-kernels'),
      ...sources('shared', 'protocol/carrier protocol/transport'),
    ],
    needs: ['ffmpeg', 'native', 'swiftshader'],
  },
  {
    name: 'installation',
    seconds: 85,
    tests: e2e('one-package packages public-examples tutorial'),
    covers: [
      'package.json',
      'package-lock.json',
      'scripts/build.mjs',
      'scripts/prepare.mjs',
      'docs/start/',
      ...['coordinator', 'data', 'models', 'outputs', 'shared', 'tensorflow', 'worker'].map(
        (name) => `packages/${name}/package.json`,
      ),
    ],
    needs: [],
  },
  {
    name: 'monitoring',
    seconds: 10,
    tests: ['test/monitoring/', 'test/browser/grafana-panels.test.ts'],
    covers: [
      'deploy/',
      ...sources('coordinator', 'reporting/metrics'),
      ...sources('worker', 'metrics'),
      ...sources('shared', 'program/metrics'),
    ],
    needs: ['chromium', 'grafana', 'prometheus'],
  },
  {
    name: 'browser',
    seconds: 95,
    tests: ['test/browser/'],
    covers: [
      ...sources('coordinator', 'commands/exporting/page reporting/live reporting/page'),
      ...sources('models', 'inference'),
      ...sources('outputs', 'media music sound video'),
      ...sources('shared', 'pages'),
    ],
    needs: ['chromium', 'ffmpeg'],
  },
  {
    name: 'privacy',
    seconds: 65,
    tests: [
      ...e2e('privacy privacy-audit privacy-neighbours'),
      'packages/coordinator/src/training/privacy/accountant.test.ts',
    ],
    covers: [...sources('coordinator', 'training/privacy'), ...sources('data', 'tables')],
    needs: [],
  },
  {
    name: 'onnx',
    seconds: 65,
    tests: ['test/onnx/'],
    covers: [...sources('tensorflow', 'onnx'), ...sources('coordinator', 'commands/exporting')],
    needs: ['chromium', 'native', 'onnxruntime'],
  },
  {
    name: 'clusters',
    seconds: 60,
    tests: ['test/clusters/'],
    covers: ['deploy/', ...sources('coordinator', 'commands/slurm'), ...sources('worker', 'mesh')],
    needs: ['iproute2', 'native', 'prometheus', 'slurm'],
  },
  {
    name: 'systems',
    seconds: 70,
    tests: ['test/systems/'],
    covers: [
      'packages/shared/src/program/system.ts',
      'scripts/systems.sh',
      ...sources('shared', 'disk'),
      ...sources('data', 'media'),
      ...sources('outputs', 'music sound video'),
    ],
    needs: ['native', 'systems'],
  },
  {
    name: 'learning',
    seconds: 40,
    tests: ['test/long/', 'test/bench/', 'test/quality/'],
    covers: ['examples/', ...sources('models', 'families')],
    needs: ['native', 'prometheus'],
  },
];

/**
 * The duration of the slowest files, in seconds, while four run at a time. They start first, and a
 * test in them counts as hung after four times that duration instead of five minutes.
 */
export const slowFiles: Readonly<Record<string, number>> = {
  'test/native/main-job.test.ts': 280,
  'test/e2e/readme.test.ts': 220,
  'test/gpu/stand-in/recipes.test.ts': 140,
  'test/e2e/packages.test.ts': 185,
  'test/e2e/tutorial.test.ts': 120,
  'test/browser/drawing-page.test.ts': 165,
  'test/gpu/stand-in/machines.test.ts': 160,
  'test/onnx/recipes.test.ts': 160,
  'test/systems/life.test.ts': 150,
  'test/faults/simulated-bugs.test.ts': 80,
  'test/gpu/stand-in/replicas.test.ts': 300,
  'test/gpu/stand-in/main-job.test.ts': 250,
  'test/gpu/stand-in/conformance.test.ts': 120,
  'test/gpu/stand-in/failures.test.ts': 200,
  'test/gpu/stand-in/rounds.test.ts': 200,
  'test/gpu/gpu.test.ts': 330,
  'test/clusters/hosts.test.ts': 200,
  'test/e2e/one-package.test.ts': 195,
  'test/onnx/programs.test.ts': 110,
  'test/e2e/bad-input.test.ts': 100,
  'test/e2e/same-bits.test.ts': 45,
};
