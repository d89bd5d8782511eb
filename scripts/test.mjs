// Runs test files with node:test from the sources: `node scripts/test.mjs [--all | --others | --long]
// [--suite NAME]... [--test-name-pattern REGEXP]... [--seed N] [--lanes N] [FILE-OR-DIR...]`.
// Without suites and files it runs:
// - `npm test`: the quick tests of test/suites.ts;
// - `npm run test:all` (--all): all tests. The gate runs those that are not quick apart (--others);
// - `npm run test:long` (--long): all tests in their long form, with the tests and sizes that
//   test/support/form.ts leaves out otherwise.
// A file that crashes, hangs or exits early counts as a failure. One that cannot be bundled or loaded
// fails alone. What passing tests print is shown only
// if files are named, and in the long form.
// What tests see of the machine is decided in test-runner/environment.mjs.
// Tests of webgpu run on SwiftShader if `npm run setup:swiftshader` has fetched it.
import { randomInt } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { register } from 'tsx/esm/api';
import { spellAsLinks } from '../packages/shared/start/installation.js';
import { prepareToRun } from '../packages/shared/start/program.js';
import { fitAddressLimit } from '../packages/shared/start/runtime.js';
import { bundleTests } from './bundle-tests.mjs';
import { testVariables } from './swiftshader/environment.mjs';
import { isolate, makeTemporaryFolder, reachRegistries } from './test-runner/environment.mjs';
import { findOutcomes, notBundled, skipRefused } from './test-runner/outcomes.mjs';
import { playLanes } from './test-runner/played-lanes.mjs';
import { describeProcess, summarize } from './test-runner/report.mjs';
import { runProcess } from './test-runner/run-process.mjs';
import { committedTimes, readTimes, recordTimes } from './test-runner/times.mjs';

// The programs that tests start then take this build without a check of their own.
prepareToRun();
fitAddressLimit();
// Only now is there a current build to import.
const { whyNoJit } = await import('@lockstep/tensorflow');

const sources = register({ namespace: 'gate' });
const { findGroup, findSuite, isQuick, testRoots } = await sources.import(
  '../test/suites.ts',
  import.meta.url,
);
await sources.unregister();

const root = spellAsLinks(dirname(dirname(fileURLToPath(import.meta.url))));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean', default: false },
    others: { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    'test-name-pattern': { type: 'string', multiple: true, default: [] },
    suite: { type: 'string', multiple: true, default: [] },
    seed: { type: 'string' },
    lanes: { type: 'string' },
  },
});
const isLong = values.long;
const seed =
  values.seed ??
  process.env.LOCKSTEP_FUZZ_SEED ??
  (isLong ? String(randomInt(1, 2 ** 31)) : undefined);
const hasNamedFiles = values.suite.length + positionals.length > 0;
const files = chosenFiles().sort();
if (files.length === 0) {
  console.error(`No test files in ${positionals.join(', ')}.`);
  process.exit(1);
}
const temporary = makeTemporaryFolder(root);
/** The bundles lie in node_modules, where they find the packages that they import. */
const cache = join(root, 'node_modules/.cache');
mkdirSync(cache, { recursive: true });
const own = mkdtempSync(join(cache, 'tests-'));
/** Of files that train in their own process. */
const longestGroup = 6;
/** A longer process of unit tests, or of those of the repository, would still run when all others have ended. */
const longestUnitGroup = 100;
/** Slow files start first, and their tests get longer before they count as hung. */
const knownSeconds = readTimes(join(root, committedTimes));
/** A file without a known time is assumed to take this long. Unit tests are quick. */
const usualSeconds = (file) => (file.startsWith('packages/') ? 1 : 20);
/** Most start a coordinator and a worker or two, and wait a good part of their time. */
const filesAtATime = Math.max(4, Math.floor(availableParallelism() / 2));
/** The limit of a whole process. test/support/watchdog.ts ends a hung test much earlier. */
const processTimeoutMs = isLong ? undefined : 1_800_000;
/**
 * Most code of a test runs only briefly. So the heap starts at the size to which it would soon grow,
 * and the engine waits longer before it optimizes a function. Its flags for that differ by release.
 * test/support/harness.ts passes those of Node 24 on to the programs that tests start.
 */
const engineFlags = [
  '--min-semi-space-size=16',
  '--initial-old-space-size=256',
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=1000000'] : []),
  ...(process.versions.node.startsWith('24.')
    ? ['--invocation-count-for-maglev=2000', '--invocation-count-for-turbofan=30000']
    : []),
];
if (isLong) console.log(`--seed ${seed} repeats the random inputs of this run.`);
/** Repeats a test in every shell. PowerShell would drop the `--` of `npm test --`. */
const command = [
  'node scripts/test.mjs',
  ...(isLong ? ['--long'] : []),
  ...(seed === undefined ? [] : ['--seed', seed]),
  ...(values.lanes === undefined ? [] : ['--lanes', values.lanes]),
].join(' ');
/** Whether passing tests show what they print, such as figures and seeds. */
const isVerbose = hasNamedFiles || isLong;
const processOptions = {
  flags: [
    ...engineFlags,
    '--conditions=source',
    '--import',
    './scripts/run-sources.mjs',
    '--enable-source-maps',
    ...values['test-name-pattern'].map((pattern) => `--test-name-pattern=${pattern}`),
  ],
  onOutput: isVerbose ? (text) => process.stdout.write(text) : undefined,
  cwd: root,
  timeout: processTimeoutMs,
  killSignal: 'SIGKILL',
  env: {
    ...isolate(process.env, temporary),
    ...testVariables(process.env),
    // Tests run TypeScript's compiler too (scripts/tsc.mjs).
    PWD: root,
    LOCKSTEP_TESTS: own,
    // A function that jit fails to compile has the right values, and would pass. See `mayRunUncompiled`.
    LOCKSTEP_REQUIRE_COMPILING: '1',
    // From Node 22 on, the programs that tests start then share their compiled code.
    NODE_COMPILE_CACHE: join(own, 'compiled'),
    // So do those in Python, whose packages are installed without being compiled.
    PYTHONPYCACHEPREFIX: join(own, 'compiled-python'),
    ...(isLong && { LOCKSTEP_LONG: '1' }),
    ...(seed !== undefined && { LOCKSTEP_FUZZ_SEED: seed }),
  },
};
const needsNoNetwork = (file) => isQuick(file) || findSuite(file) === 'packages';
const environmentOf = (members) => ({
  ...processOptions.env,
  ...(!members.every(needsNoNetwork) && reachRegistries(process.env, cache)),
  ...(members[0].startsWith('packages/compiler/') && { TEST_OWN_LANES: '1' }),
});
let processCount = 0;
// When the reader has gone, as in `| head`, no further process starts. Those that run are not killed,
// since only they can end their programs.
let hasReader = true;
process.stderr.on('error', () => {});
process.stdout.on('error', () => {
  hasReader = false;
  // As a shell reports SIGPIPE.
  process.exitCode = 141;
});

try {
  const processes = await runAll(groupFiles(files));
  console.log(summarize(processes, { command, seconds: process.uptime() }));
  const outcomes = processes.flatMap((each) => each.outcomes);
  if (hasReader && !hasNamedFiles && !isLong && values['test-name-pattern'].length === 0)
    recordTimes(root, outcomes);
  if (hasFailure(outcomes)) process.exitCode = 1;
  else if (
    hasReader &&
    outcomes.every(({ passed, skipReasons }) => passed + skipReasons.length === 0)
  ) {
    console.error('No test has run. Check the files and --test-name-pattern.');
    process.exitCode = 1;
  }
} finally {
  // A program whose parent was killed may still be writing its compiled code.
  for (const folder of [own, temporary]) rmSync(folder, { recursive: true, maxRetries: 10 });
}

/**
 * Runs each group of files in a process, several at a time, and reports each when it ends. A group
 * that dies while it loads is run again in halves, until the file that causes it is alone.
 */
async function runAll(groups) {
  const processes = [];
  const report = (members, ended, found = findOutcomes(members, ended, root)) => {
    const maySkip = hasFailure(found) && process.env.LOCKSTEP_REQUIRE_JIT !== '1';
    const outcomes = maySkip ? skipRefused(found, whyNoJit(), ended.output) : found;
    console.log(describeProcess(outcomes, ended, { command, showsNotes: isVerbose }));
    processes.push({ suite: findSuite(members[0]), seconds: ended.seconds, outcomes });
  };
  const unloaded = [];
  const waiting = (await bundleGroups(groups, report)).values();
  const work = async () => {
    for (const { members, bundle } of waiting) {
      if (!hasReader) return;
      const ended = await runProcess(bundle, { ...processOptions, env: environmentOf(members) });
      if (members.length > 1 && !existsSync(`${bundle}.loaded`)) unloaded.push({ members, ended });
      else report(members, ended);
    }
  };
  await Promise.all(Array.from({ length: filesAtATime }, work));
  for (const { members, ended } of unloaded) {
    const half = Math.ceil(members.length / 2);
    const halves = await runAll([members.slice(0, half), members.slice(half)]);
    processes.push(...halves);
    // The files fail only together.
    if (!halves.some(({ outcomes }) => hasFailure(outcomes))) report(members, ended);
  }
  return processes;
}

function hasFailure(outcomes) {
  return outcomes.some(({ failures }) => failures.length > 0);
}

/** Returns the groups with their bundles. Files with errors of syntax or imports are reported instead. */
async function bundleGroups(groups, report) {
  const names = groups.map(() => `process-${(processCount += 1)}`);
  const entryPoints = groups.map((members, index) => [
    names[index],
    entryPoint(names[index], members),
  ]);
  try {
    const bundles = await bundleTests(Object.fromEntries(entryPoints), own, {
      withCompanions: true,
      ...(values.lanes !== undefined && { edit: playLanes(Number(values.lanes)) }),
    });
    return groups.map((members, index) => ({ members, bundle: bundles[index] }));
  } catch (error) {
    const errorsIn = (file) =>
      (error.errors ?? []).filter(
        ({ location }) => resolve(location?.file ?? '') === join(root, file),
      );
    const broken = groups.flat().filter((file) => errorsIn(file).length > 0);
    if (broken.length === 0) throw error;
    for (const file of broken)
      report([file], { notes: [], output: '', seconds: 0 }, [notBundled(file, errorsIn(file))]);
    const others = groups.map((members) => members.filter((file) => !broken.includes(file)));
    return bundleGroups(
      others.filter((members) => members.length > 0),
      report,
    );
  }
}

function chosenFiles() {
  if (hasNamedFiles)
    return [...new Set([...values.suite.flatMap(listSuite), ...testFiles(positionals)])];
  const all = testFiles(testRoots);
  return isLong || values.all ? all : all.filter((file) => isQuick(file) !== values.others);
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

/**
 * Lists the test files among `places`, and in folders among them; from the root, with `/` on every
 * system.
 */
function testFiles(places) {
  const named = (path) => relative(root, path).replaceAll(sep, '/');
  return places.flatMap((place) => {
    const path = join(root, place);
    if (!existsSync(path)) {
      console.error(`There is no file or folder ${place}. Give its path from ${root}.`);
      process.exit(1);
    }
    if (statSync(path).isFile()) return [named(path)];
    const inside = readdirSync(path, { withFileTypes: true }).filter((entry) =>
      entry.isDirectory()
        ? !/^(node_modules|dist)$/.test(entry.name)
        : entry.name.endsWith('.test.ts'),
    );
    return testFiles(inside.map(({ name }) => join(place, name)));
  });
}

/** Returns the files of each process, the longest process first. */
function groupFiles(files) {
  const groups = new Map();
  for (const file of files) {
    const key = findGroup(file);
    groups.set(key, [...(groups.get(key) ?? []), file]);
  }
  const parts = [...groups.values()].flatMap((all) => {
    const count = Math.ceil(
      all.length /
        (/^(packages|test\/repository)\//.test(all[0]) ? longestUnitGroup : longestGroup),
    );
    return Array.from({ length: count }, (_, part) =>
      all.filter((_, index) => index % count === part),
    );
  });
  const secondsOf = (members) =>
    members.reduce((sum, file) => sum + (knownSeconds[file] ?? usualSeconds(file)), 0);
  return parts.toSorted((a, b) => secondsOf(b) - secondsOf(a));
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
      `allowSeconds(${4 * Math.max(...members.map((member) => knownSeconds[member] ?? 0))});`,
    );
  }
  lines.unshift(`import ${quoted('test/support/seed.ts')};`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, lines.join('\n'));
  return file;
}
