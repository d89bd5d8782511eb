// Runs test files with node:test from the sources: `node scripts/test.mjs [--others | --long] [FILE-OR-DIR...]`. Without names these are:
// - `npm test`: the files of `promises` below;
// - `npm run test:all` (--others): every other test file, so that a new one runs without being listed anywhere;
// - `npm run test:long` (--long): all of them in their long form, with the tests and sizes that test/form.ts leaves out otherwise.
// Tests of webgpu run on SwiftShader if `npm run swiftshader` has fetched it.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { bundleTests } from './bundle-tests.mjs';
import { testVariables } from './swiftshader/environment.mjs';

// As under `npm test`: the commands in advice depend on it (packages/shared/src/program/command-for.ts).
process.env.npm_execpath ??= 'npm';

/** Files and folders that show each promise once, within five minutes on two cores: what takes long, or needs a registry, does not belong here. */
const promises = [
  'packages', // what each part decides and computes
  'test/house', // documents say what is true
  'test/simulation', // whole programs, in a hundred simulated worlds
  'test/e2e/same-bits.test.ts', // equal bits for any number of workers, after kill -9 and after a resume
  'test/e2e/chats-same-bits.test.ts', // the same for LoRA on a language model
  'test/e2e/http.test.ts', // status and metrics
  'test/monitoring/dashboards.test.ts', // the dashboards are those of their source, which includes the runbook
  'test/browser/page.test.ts', // the live page
];

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { others: { type: 'boolean', default: false }, long: { type: 'boolean', default: false } },
});
const isLong = values.long;
const files = chosenFiles().sort();
if (files.length === 0) {
  // node would pass.
  console.error(`No test files in ${positionals.join(', ')}.`);
  process.exit(1);
}
/** For what the test files of this command share. Here, since node runs files in the order of their paths, and `together` takes longest. */
const cache = join(root, 'node_modules/.cache');
mkdirSync(cache, { recursive: true });
const own = mkdtempSync(join(cache, 'tests-'));
/** Of files that train in their own process. */
const longestGroup = 6;
/** Most start a coordinator and a worker or two, and wait a good part of their time. */
const filesAtATime = Math.max(4, Math.floor(availableParallelism() / 2));
const reporters = ['spec', './scripts/test-times.mjs'].flatMap((reporter) => [
  `--test-reporter=${reporter}`,
  '--test-reporter-destination=stdout',
]);
// Longer than any of the short forms takes on a busy machine: a test that waits for ever fails, by its name, instead of stopping the suite.
const bound = isLong ? [] : ['--test-timeout=1800000'];
const { status } = spawnSync(
  process.execPath,
  [
    '--conditions=source',
    '--import',
    './scripts/run-sources.mjs',
    '--enable-source-maps',
    '--test',
    ...reporters,
    `--test-concurrency=${filesAtATime}`,
    ...bound,
    ...(await bundleTests(processes(files), own)),
  ],
  {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...testVariables(process.env), LOCKSTEP_TESTS: own, ...(isLong ? { LOCKSTEP_LONG: '1' } : {}) },
  },
);
rmSync(own, { recursive: true });
process.exit(status ?? 1);

function chosenFiles() {
  if (positionals.length > 0) return testFiles(positionals);
  const all = testFiles(['packages', 'test']);
  if (isLong) return all;
  const first = new Set(testFiles(promises));
  return all.filter((file) => first.has(file) !== values.others);
}

/** Those among `places`, and in folders among them; from the root, with `/` on every system. */
function testFiles(places) {
  const named = (path) => relative(root, path).replaceAll(sep, '/');
  return places.flatMap((place) => {
    const path = join(root, place);
    if (statSync(path).isFile()) return [named(path)];
    return readdirSync(path, { recursive: true })
      .map((file) => named(join(path, file)))
      .filter((file) => file.endsWith('.test.ts') && !/\/(node_modules|dist)\//.test(file));
  });
}

/**
 * What node starts a process for, by its name: several files together, since to load the same modules again for each takes longer than most
 * tests do. Not too many, so that the last process does not run alone at the end, or into its bound on a busy machine.
 */
function processes(files) {
  const groups = new Map();
  for (const file of files) {
    const group = groupOf(file, readFileSync(join(root, file), 'utf8'));
    groups.set(group, [...(groups.get(group) ?? []), file]);
  }
  const started = [...groups].flatMap(([group, members]) => {
    if (members.length === 1) return [[members[0].replace(/\.ts$/, ''), join(root, members[0])]];
    const most = group.startsWith('packages/') ? Infinity : longestGroup;
    const count = Math.ceil(members.length / most) || 1;
    return Array.from({ length: count }, (_, part) => {
      const name = join(group, String(part + 1), 'together');
      return [
        name,
        together(
          name,
          members.filter((_, index) => index % count === part),
        ),
      ];
    });
  });
  return Object.fromEntries(started);
}

/**
 * The unit tests of a package, and those of a folder of test/ that compute in their own process. A file with hooks of its own is alone, since
 * they would be for all, and so is one that starts wasm, which ends what others have on it, or that counts the tensors of its process.
 */
function groupOf(file, source) {
  if (/^(?:before|after)(?:Each)?\(|loadWasm|\.memory\(\)/m.test(source)) return file;
  const [, unit, folder] = /^(packages\/[^/]+)\/|^(test\/(?:e2e|numerics))\//.exec(file) ?? [];
  return unit ?? (/from '\.\/(?:here|setup)\.ts'/.test(source) ? folder : undefined) ?? file;
}

/**
 * A file that imports these. No test starts before all have loaded: one that chooses a backend as it loads would change it under a test
 * that is running, whose bits would then depend on what it is grouped with.
 */
function together(name, members) {
  const file = join(own, `${name}.ts`);
  const lines = [
    `import { loaded } from ${JSON.stringify(join(root, 'test/loading.ts'))};`,
    ...members.map((member) => `import ${JSON.stringify(join(root, member))};`),
    'loaded();\n',
  ];
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, lines.join('\n'));
  return file;
}
