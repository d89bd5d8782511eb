// Runs test files with node:test from the sources: `node scripts/test.mjs [--others | --long]
// [--suite NAME]... [--test-name-pattern REGEXP]... [FILE-OR-DIR...]`.
// Without suites and files it runs:
// - `npm test`: the quick suites of test/suites.ts, without the slow unit tests;
// - `npm run test:all` (--others): all other tests;
// - `npm run test:long` (--long): all suites in their long form, with the tests and sizes that
//   test/support/form.ts leaves out otherwise.
// Tests of webgpu run on SwiftShader if `npm run swiftshader` has fetched it.
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { register } from 'tsx/esm/api';
import { bundleTests } from './bundle-tests.mjs';
import { testVariables } from './swiftshader/environment.mjs';

// As under `npm test`: the commands in advice depend on it
// (packages/shared/src/program/command-for.ts).
process.env.npm_execpath ??= 'npm';

const sources = register({ namespace: 'gate' });
const { findGroup, findSuite, isQuick, slowFiles, testRoots } = await sources.import(
  '../test/suites.ts',
  import.meta.url,
);
await sources.unregister();

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    others: { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    'test-name-pattern': { type: 'string', multiple: true, default: [] },
    suite: { type: 'string', multiple: true, default: [] },
  },
});
const isLong = values.long;
if (isLong) process.env.LOCKSTEP_FUZZ_SEED ??= String(randomInt(1, 2 ** 31));
const files = chosenFiles().sort();
if (files.length === 0) {
  // node would pass.
  console.error(`No test files in ${positionals.join(', ')}.`);
  process.exit(1);
}
/** The bundles lie in node_modules, where they find the packages that they import. */
const cache = join(root, 'node_modules/.cache');
mkdirSync(cache, { recursive: true });
const own = mkdtempSync(join(cache, 'tests-'));
/** Of files that train in their own process. */
const longestGroup = 6;
/** A longer process of unit tests would still run when all others have ended. */
const longestUnitGroup = 70;
/** A file that is not among the slow ones is assumed to take this long. Unit tests are quick. */
const usualSeconds = (file) => (file.startsWith('packages/') ? 1 : 20);
/** Most start a coordinator and a worker or two, and wait a good part of their time. */
const filesAtATime = Math.max(4, Math.floor(availableParallelism() / 2));
const reporters = ['spec', './scripts/test-times.mjs'].flatMap((reporter) => [
  `--test-reporter=${reporter}`,
  '--test-reporter-destination=stdout',
]);
// test/support/watchdog.ts ends a hung test much earlier. This limit is for a process that outlives its
// test file and keeps its output open.
const bound = isLong ? [] : ['--test-timeout=1800000'];
/**
 * Most code of a test runs only briefly. So the heap starts at the size to which it would soon grow,
 * and Node 20 waits longer before it optimizes a function, as later releases do by themselves.
 */
const engineFlags = [
  '--min-semi-space-size=16',
  '--initial-old-space-size=256',
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=1000000'] : []),
];
// The quick suites use no network, and Node 20 would parse all certificates at each start.
if (files.every(isQuick)) delete process.env.NODE_EXTRA_CA_CERTS;
if (isLong)
  console.log(
    `LOCKSTEP_FUZZ_SEED=${process.env.LOCKSTEP_FUZZ_SEED} repeats the random inputs of this run.`,
  );
const { status } = spawnSync(
  process.execPath,
  [
    ...engineFlags,
    '--conditions=source',
    '--import',
    './scripts/run-sources.mjs',
    '--enable-source-maps',
    '--test',
    ...reporters,
    `--test-concurrency=${filesAtATime}`,
    ...bound,
    ...values['test-name-pattern'].map((pattern) => `--test-name-pattern=${pattern}`),
    ...(await bundleTests(processes(files), own, { withCompanions: true })),
  ],
  {
    cwd: root,
    stdio: 'inherit',
    env: {
      ...process.env,
      ...testVariables(process.env),
      LOCKSTEP_TESTS: own,
      // From Node 22 on, the programs that tests start then share their compiled code.
      NODE_COMPILE_CACHE: join(own, 'compiled'),
      // So do those in Python, whose packages are installed without being compiled.
      PYTHONPYCACHEPREFIX: join(own, 'compiled-python'),
      PYTHONDONTWRITEBYTECODE: '',
      ...(isLong ? { LOCKSTEP_LONG: '1' } : {}),
    },
  },
);
// A program whose parent was killed may still be writing its compiled code.
rmSync(own, { recursive: true, maxRetries: 10 });
process.exit(status ?? 1);

function chosenFiles() {
  const named = [...values.suite.flatMap(listSuite), ...testFiles(positionals)];
  if (values.suite.length + positionals.length > 0) return [...new Set(named)];
  return testFiles(testRoots).filter((file) => isLong || isQuick(file) !== values.others);
}

/** Returns the files of a suite, or exits if there is none of that name. */
function listSuite(name) {
  const all = testFiles(testRoots);
  const members = all.filter((file) => findSuite(file) === name);
  if (members.length > 0) return members;
  const names = [...new Set(all.map(findSuite))].join(', ');
  console.error(`There is no suite '${name}'. The suites are ${names}.`);
  return process.exit(1);
}

/** Those among `places`, and in folders among them; from the root, with `/` on every system. */
function testFiles(places) {
  const named = (path) => relative(root, path).replaceAll(sep, '/');
  return places.flatMap((place) => {
    const path = join(root, place);
    if (statSync(path).isFile()) return [named(path)];
    const inside = readdirSync(path, { withFileTypes: true }).filter((entry) =>
      entry.isDirectory()
        ? !/^(node_modules|dist)$/.test(entry.name)
        : entry.name.endsWith('.test.ts'),
    );
    return testFiles(inside.map(({ name }) => join(place, name)));
  });
}

/**
 * Returns the entry point of each process, by the name RANK/SUITE/PATH: node starts them in the
 * order of their paths, and the longest must come first. Several files share a process, since to
 * load the same modules again for each takes longer than most tests do.
 */
function processes(files) {
  const groups = new Map();
  for (const file of files) {
    const group = `${findSuite(file)}/${findGroup(file)}`;
    groups.set(group, [...(groups.get(group) ?? []), file]);
  }
  const parts = [...groups].flatMap(([group, all]) => {
    const count = Math.ceil(
      all.length / (all[0].startsWith('packages/') ? longestUnitGroup : longestGroup),
    );
    return Array.from({ length: count }, (_, part) => {
      const members = all.filter((_, index) => index % count === part);
      const name =
        members.length === 1
          ? `${group.split('/')[0]}/${members[0].replace(/\.ts$/, '')}`
          : `${group}/together-${part + 1}`;
      return {
        name,
        members,
        seconds: members.reduce((sum, file) => sum + (slowFiles[file] ?? usualSeconds(file)), 0),
      };
    });
  });
  return Object.fromEntries(
    parts
      .toSorted((a, b) => b.seconds - a.seconds)
      .map(({ name, members }, rank) => [
        `${String(rank).padStart(3, '0')}/${name}`,
        entryPoint(name, members),
      ]),
  );
}

/**
 * Writes a file that imports the members of a process. If they are several, no test starts before
 * all have loaded: one that chooses a backend as it loads would change it under a test that is
 * running, whose bits would then depend on what it is grouped with.
 */
function entryPoint(name, members) {
  const file = join(own, 'entries', `${name}.ts`);
  const quoted = (path) => JSON.stringify(join(root, path));
  const lines = members.map((member) => `import ${quoted(member)};`);
  if (members.length > 1) {
    lines.unshift(`import { loaded } from ${quoted('test/support/loading.ts')};`);
    lines.push('loaded();');
  }
  if (!isLong) {
    lines.unshift(`import { allowSeconds } from ${quoted('test/support/watchdog.ts')};`);
    lines.push(
      `allowSeconds(${4 * Math.max(...members.map((member) => slowFiles[member] ?? 0))});`,
    );
  }
  lines.unshift(`import ${quoted('test/support/seed.ts')};`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, lines.join('\n'));
  return file;
}
