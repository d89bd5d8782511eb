/**
 * Mistakes that no simulated world reaches: in signals, sockets, spawned workers, what is
 * installed, data and exports. `npm run test:faults -- --planted` makes them one at a time in a
 * copy of the project, and the test that is named must fail. Those of the programs' logic are in
 * test/simulation/planted-bugs.ts.
 */
import type { PlantedBug } from '../simulation/planted-bugs.ts';
import type { TestReference } from './table.ts';

export interface PlantedProcessBug extends PlantedBug {
  readonly shownBy: TestReference;
}

const inSuite = (file: string, name: string): TestReference => ({
  file: `test/${file}.test.ts`,
  name,
});

const unit = (file: string, name: string): TestReference => ({
  file: `packages/${file}.test.ts`,
  name,
});

export const plantedBugs: readonly PlantedProcessBug[] = [
  {
    name: 'workers that are spawned are not told the recipe',
    file: 'packages/coordinator/src/machine/local-workers/plan-local-workers.ts',
    find: 'recipe: recipeFile,',
    replace: 'recipe: undefined,',
    shownBy: inSuite(
      'lifecycle/other-workers',
      'a resume with another worker count and transport gives the same weights',
    ),
  },
  {
    name: 'a worker that is stopped outlives its coordinator',
    file: 'packages/coordinator/src/machine/local-workers/worker-process.ts',
    find: '    ...launcher,\n',
    replace: '    ...launcher.slice(0, 0),\n',
    shownBy: inSuite(
      'lifecycle/leftovers',
      'none remain after kill -9 of the coordinator with a suspended worker',
    ),
  },
  {
    name: 'a worker that was killed is not started again',
    file: 'packages/coordinator/src/machine/local-workers/processes.ts',
    find: 'timer = clock.after(backoffMs, start);',
    replace: '',
    shownBy: inSuite(
      'lifecycle/leftovers',
      'a spawned worker is restarted with backoff after kill -9',
    ),
  },
  {
    name: 'a worker that freezes is never killed',
    file: 'packages/coordinator/src/machine/local-workers/processes.ts',
    find: '      process?.kill();\n    });\n  }',
    replace: '    });\n  }',
    shownBy: inSuite(
      'lifecycle/faults',
      'a spawned worker that freezes is killed and started again, with the same bits',
    ),
  },
  {
    name: 'a preempted program ends as one that is done',
    file: 'packages/shared/src/program/signals.ts',
    find: "SIGUSR2: { code: 'stopped' }",
    replace: 'SIGUSR2: {}',
    shownBy: inSuite('lifecycle/exit-codes', 'a worker that is preempted'),
  },
  {
    name: 'a second signal changes nothing',
    file: 'packages/shared/src/program/signals.ts',
    find: 'if (stopping) process.exit(128 + constants.signals[signal]);',
    replace: 'if (stopping && constants.signals[signal] === 0) process.exit();',
    shownBy: inSuite(
      'lifecycle/lifecycle',
      'a second signal exits at once with 128 plus its number, leaving no workers',
    ),
  },
  {
    name: 'the terminal takes its programs with it',
    file: 'packages/shared/src/program/signals.ts',
    find: "process.on('SIGHUP', ",
    replace: "process.on('SIGCONT', ",
    shownBy: inSuite(
      'lifecycle/dead-output',
      'a terminal that closes: the run completes with the same bits',
    ),
  },
  {
    name: 'two coordinators take one run directory',
    file: 'packages/coordinator/src/storage/disk/lock.ts',
    find: "'another process';\n",
    replace: "'another process';\n  return { release: async () => {} };\n",
    shownBy: inSuite(
      'lifecycle/lifecycle',
      "a second coordinator on the same directory or endpoint is refused with the first's pid",
    ),
  },
  {
    name: 'a worker that is stopped for a moment has lost its connection',
    file: 'packages/shared/src/protocol/transport/zmq.ts',
    find: 'heartbeatTimeout: 5000',
    replace: 'heartbeatTimeout: 1000',
    shownBy: inSuite(
      'network/slow-link',
      'a worker that is stopped for three seconds stays connected',
    ),
  },
  {
    name: 'the socket of a run is left behind',
    file: 'packages/shared/src/protocol/transport/socket-file.ts',
    find: 'await rm(path, { force: true })',
    replace: 'await rm(`${path}.old`, { force: true })',
    shownBy: inSuite('lifecycle/leftovers', 'none remain after a completed run over ipc'),
  },
  {
    name: 'every key opens a run that has keys',
    file: 'packages/coordinator/src/machine/keys/run-keys.ts',
    find: 'authorized.has(key) || ',
    replace: "authorized.has(key) || key !== '' || ",
    shownBy: inSuite(
      'network/keys',
      'a run with keys rejects unknown workers and trains to the same weights',
    ),
  },
  {
    name: 'a full disk ends the run at its next checkpoint',
    file: 'packages/coordinator/src/session/recording.ts',
    find: "emit({ do: 'fail-checkpoint', error, isLast });",
    replace: 'if (process.pid > 0) process.exit(10);',
    shownBy: inSuite(
      'lifecycle/faults',
      'a full disk fails only the final checkpoint, and a resume gives the same weights',
    ),
  },
  {
    name: 'what is built has no program for threads',
    file: 'scripts/build.mjs',
    find: "thread: 'numbers/threads/thread',",
    replace: '',
    shownBy: inSuite(
      'lifecycle/late-worker',
      "a late joiner takes over a killed worker's shards with identical weights",
    ),
  },
  {
    name: 'the manual is not packed',
    file: 'packages/shared/package.json',
    find: ',\n    "docs"',
    replace: '',
    shownBy: inSuite(
      'installation/one-package',
      'pnpm installs the packed tarball, which trains a two-file recipe',
    ),
  },
  {
    name: 'everybody on the machine can read the keys',
    file: 'packages/shared/src/protocol/keys/write-secret.ts',
    // After the check of the mode, which would refuse a file that is created readable.
    find: 'await file.writeFile(content);',
    replace: 'await file.chmod(0o644);\nawait file.writeFile(content);',
    shownBy: inSuite(
      'network/keys',
      'are created owner-only, added one by one, and never overwritten',
    ),
  },
  {
    name: 'ZeroMQ sends what is left after its socket is closed',
    file: 'packages/shared/src/protocol/transport/zmq.ts',
    find: 'while (messages.peers().length > 0 && performance.now() < deadlineMs) await sleep(5);\n      if (router.closed) return;\n      await shut();',
    replace:
      'if (router.closed || deadlineMs === 0) return;\n      router.linger = lingerMs;\n      router.close();\n      await messages.received();',
    shownBy: {
      file: 'test/conformance/broken-connections.test.ts',
      name: 'a server closed during a slow transfer',
    },
  },
  {
    name: 'output that cannot be written ends the program',
    file: 'packages/shared/src/program/output.ts',
    find: "for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});",
    replace: '',
    shownBy: inSuite(
      'lifecycle/dead-output',
      'a failing run keeps its exit code and final message with closed output',
    ),
  },
  {
    name: 'what a killed coordinator left half-written stays',
    file: 'packages/coordinator/src/storage/checkpoint/store.ts',
    find: 'await sweepTemporaries(directory);',
    replace: 'if (keep === 0) await sweepTemporaries(directory);',
    shownBy: inSuite(
      'lifecycle/leftovers',
      'workers exit after kill -9 of the coordinator, and the next start cleans up',
    ),
  },
  {
    name: 'a resumed run begins its log anew',
    file: 'packages/coordinator/src/reporting/log-file.ts',
    find: "openSync(path, 'a')",
    replace: "openSync(path, 'w')",
    shownBy: inSuite('lifecycle/dead-output', 'a resumed run appends to the existing log'),
  },
  {
    name: 'four of eight GPUs have no worker',
    file: 'packages/coordinator/src/machine/local-workers/plan-local-workers.ts',
    find: '(gpus.length || workersOnCpu(',
    replace: '(gpus.length / 2 || workersOnCpu(',
    shownBy: inSuite(
      'lifecycle/gpus',
      '--spawn starts one worker for each of eight GPUs, with enough shards',
    ),
  },
  {
    name: 'a column whose numbers can be read both ways ignores the decimal commas of the others',
    file: 'packages/data/src/tables/infer-decimal-marks.ts',
    find: "decimal: hasComma ? ',' : '.'",
    replace: "decimal: '.'",
    shownBy: unit(
      'data/src/tables/infer-schema',
      'resolves an ambiguous decimal mark from the other columns',
    ),
  },
  {
    name: 'images are cropped at their corner',
    file: 'packages/data/src/images/resize.ts',
    find: 'firsts[index] = offset + first;',
    replace: 'firsts[index] = Math.min(offset, 0) + first;',
    shownBy: unit(
      'data/src/images/image-size',
      'crops mixed sizes, and the chosen size can be requested explicitly',
    ),
  },
  {
    name: 'a chat that is cut has one prediction too many',
    file: 'packages/data/src/chats/packing.ts',
    find: 'counted < predictions;',
    replace: 'counted <= predictions;',
    shownBy: unit(
      'data/src/chats/chats',
      "packing keeps each target once, after its own sequence's tokens",
    ),
  },
  {
    name: 'a download forgets what a killed process has left',
    file: 'packages/models/src/hub/download.ts',
    find: "await appendFile(partial, '');",
    replace: "await appendFile(partial, '', { flag: 'w' });",
    shownBy: unit(
      'models/src/hub/hugging-face',
      'take over from a dead process, and restart if its partial file is corrupt',
    ),
  },
  {
    name: 'exports round ties down, not to even',
    file: 'packages/models/src/export/dtypes.ts',
    find: ' - 1 + ((bits >>> count) & 1))',
    replace: ' - 1)',
    shownBy: unit(
      'models/src/export/dtypes',
      '${dtype} keeps exact values and rounds to nearest, ties to even',
    ),
  },
  {
    name: '--top-k leaves out its last token',
    file: 'packages/models/src/inference/choose-token.ts',
    find: 'logits[token]! >= least',
    replace: 'logits[token]! > least',
    shownBy: unit(
      'models/src/inference/choose-token',
      'top-p samples proportionally from the smallest set with that mass',
    ),
  },
  {
    name: 'a better evaluation does not renew the patience',
    file: 'packages/shared/src/optimizer/plateau.ts',
    find: 'plateauHasBest: 1, plateauWorse: 0 }',
    replace: 'plateauHasBest: 1 }',
    shownBy: unit(
      'shared/src/optimizer/plateau',
      'lowers the factor after evaluations without improvement, down to a minimum',
    ),
  },
  {
    name: 'a file is restored with a gap in it',
    file: 'packages/coordinator/src/storage/mirror/restore.ts',
    find: 'start !== size',
    replace: 'start < size',
    shownBy: unit(
      'coordinator/src/storage/mirror/mirror',
      'joins pieces up to the first gap, ignoring superseded ones',
    ),
  },
  {
    name: 'shards of an evaluation count alike, whatever their size',
    file: 'packages/coordinator/src/training/arithmetic/evaluation.ts',
    find: 'return addShards(outcomes, sizes, metric, earlier);',
    replace: 'return addShards(outcomes, sizes.map(Math.sign), metric, earlier);',
    shownBy: unit(
      'coordinator/src/training/arithmetic/evaluation',
      'are correct for any split size, batch size and sharding',
    ),
  },
  {
    name: 'a worker confirms its own answer',
    file: 'packages/coordinator/src/training/core/verdicts.ts',
    find: 'other !== name && hashes.includes(hash)',
    replace: 'hashes.includes(hash)',
    shownBy: unit(
      'coordinator/src/training/core/audit',
      'end the run with a checkpoint and a dedicated code if two workers keep disagreeing',
    ),
  },
  {
    name: 'a coordinator that starts again has forgotten which workers an audit found wrong',
    file: 'packages/coordinator/src/training/core/state.ts',
    find: 'this.wrong = new Set(start.wrongWorkers);',
    replace: 'this.wrong = new Set();',
    shownBy: unit(
      'coordinator/src/training/core/audit',
      'refuse a worker banned before the coordinator restarted',
    ),
  },
  {
    name: 'the model is fetched before the other members have sent their checksums',
    file: 'packages/coordinator/src/training/core/loan-end.ts',
    find: 'const isWaiting = awaitsChecksums(state, loan);',
    replace: 'const isWaiting = false;',
    shownBy: unit(
      'coordinator/src/training/core/loan',
      'rolls back if checksums differ, and refuses a worker that the majority contradicts',
    ),
  },
];
