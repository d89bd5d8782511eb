/**
 * The faults that a run has to survive, or to end from with a sentence: what is expected, and what
 * shows it. `test/faults/README.md` is made from this table. A scenario is played by
 * `faults.test.ts`; a test elsewhere is named.
 */
import { waitForLate } from '../support/scenarios.ts';
import { coordinator } from './actions.ts';
import type { Scenario } from './plan.ts';
import { hangVariable } from '../support/harness.ts';

export interface TestReference {
  readonly file: string;
  /** Name of the test as the file has it, up to what is filled in there. */
  readonly name: string;
}

export interface Fault {
  readonly id: number;
  readonly fault: string;
  readonly expected: string;
  /**
   * Fault plans that are played with real processes. Each run ends with the weights and losses of
   * one that nothing disturbed.
   */
  readonly scenarios?: Readonly<Record<string, Scenario>>;
  /**
   * Whether the simulated runs of test/simulation have this fault too, each at other moments:
   * `npm run test:all` leaves the scenarios to them.
   */
  readonly simulated?: true;
  readonly tests?: readonly TestReference[];
  /** What is not tested of this fault, and why. */
  readonly untested?: string;
}

const lost = (worker: string, cause = 'disconnected') =>
  ({ event: 'worker-left', with: { worker, cause } }) as const;
const inSuite = (file: string, name: string): TestReference => ({
  file: `test/${file}.test.ts`,
  name,
});
const own = (file: string, name: string): TestReference => ({
  file: `test/faults/${file}.test.ts`,
  name,
});
const inWorlds = own('simulated-worlds', 'keep their invariants, and one replays exactly');
const beside = (file: string, name: string): TestReference => ({
  file: `packages/${file}.test.ts`,
  name,
});

export const faults: readonly Fault[] = [
  {
    id: 1,
    fault: 'kill -9 of a worker that says HELLO, is ready, or is given work',
    expected:
      'Noticed at once by its lost connection; its shards go to others in the same round. It may come back at any time.',
    scenarios: {
      'as WORK arrives': {
        entries: [
          { at: { message: 'work', nth: 10, of: 'b' }, do: 'kill', to: 'b' },
          { do: 'start', to: 'b' },
        ],
        shows: [lost('b')],
      },
    },
    tests: [inWorlds],
  },
  {
    id: 2,
    fault: 'kill -9 of a worker that computes a gradient, in either phase',
    expected: 'Others compute its shards; nothing partial is summed.',
    tests: [
      inSuite(
        'lifecycle/late-worker',
        "a late joiner takes over a killed worker's shards with identical weights",
      ),
    ],
  },
  {
    id: 3,
    fault: 'kill -9 of a worker that has just sent its gradient',
    expected: 'The gradient counts once.',
    tests: [inWorlds],
  },
  {
    id: 4,
    fault: 'kill -9 of a worker that has just got new weights',
    expected:
      'The commit stands; a worker that comes back gets the weights of the round under way.',
    scenarios: {
      'through shared memory': {
        carrier: 'shm',
        entries: [
          // Only the round after each checkpoint is sure to take a WORK: others use the mailbox.
          { at: { message: 'work', nth: 2, of: 'a' }, do: 'kill', to: 'a' },
          { do: 'start', to: 'a' },
        ],
        shows: [lost('a')],
      },
    },
  },
  {
    id: 5,
    fault: 'kill -9 half-way through a large message',
    expected: 'An incomplete message is never used.',
    simulated: true,
    scenarios: {
      'of a gradient that takes seconds': {
        entries: [
          { at: { step: 5 }, do: 'throttle', to: 'b', value: 20_000 },
          { at: { step: 30 }, do: 'kill', to: 'b' },
          { do: 'heal', to: 'b' },
          { do: 'start', to: 'b' },
        ],
        shows: [lost('b')],
        // Nobody computes without its part of the weights: every step takes seconds.
        inMesh: {
          entries: [
            { at: { step: 5 }, do: 'throttle', to: 'b', value: 20_000 },
            { at: { step: 7 }, do: 'kill', to: 'b' },
            { do: 'heal', to: 'b' },
            { do: 'start', to: 'b' },
          ],
        },
      },
    },
  },
  {
    id: 6,
    fault: 'All workers die at once',
    expected:
      'The run waits for --min-workers, until --join-timeout; then it ends with a checkpoint and a code of its own.',
    scenarios: {
      'and come back': {
        entries: [
          { at: { step: 20 }, do: 'kill', to: 'a' },
          { do: 'kill', to: 'b' },
          { at: { says: /Waiting for 1 of 1 workers/, by: coordinator }, do: 'start', to: 'a' },
          { do: 'start', to: 'b' },
        ],
        shows: [lost('a'), lost('b')],
      },
    },
    tests: [
      inSuite(
        'lifecycle/faults',
        'a run pauses below --min-workers until one joins or --join-timeout expires',
      ),
    ],
  },
  {
    id: 7,
    fault: 'A worker that crashes again and again',
    expected:
      'It is started again later and later, and given up if its work never counts; the run goes on without it.',
    tests: [
      inSuite('lifecycle/leftovers', 'a spawned worker is restarted with backoff after kill -9'),
      beside(
        'coordinator/src/machine/local-workers/processes',
        'gives up after six restarts of a worker that never contributes',
      ),
    ],
  },
  {
    id: 8,
    fault: 'A worker is stopped (SIGSTOP), and continues',
    expected:
      'Others compute its shards meanwhile; what it answers late is dropped and counted; it takes part again.',
    scenarios: Object.fromEntries(
      (['inline', 'shm'] as const).map((carrier) => [
        `over ${carrier}`,
        {
          carrier,
          entries: [
            { at: { step: 20 }, do: 'stop', to: 'b' },
            { at: { step: 60 }, do: 'continue', to: 'b' },
          ],
        },
      ]),
    ),
    tests: [
      inSuite(
        'lifecycle/faults',
        'a worker that stalls mid-round is not waited for, and rejoins later',
      ),
      inSuite(
        'lifecycle/faults',
        'a suspended worker is dropped after --worker-timeout and rejoins when resumed',
      ),
      inSuite('lifecycle/faults', 'a spawned worker that freezes is killed and started again'),
    ],
  },
  {
    id: 9,
    fault: "A worker's code hangs while its connection lives (a driver, an endless loop)",
    expected: 'Others compute its shards; it is removed after --worker-timeout.',
    scenarios: {
      'and is killed then': {
        args: [...waitForLate, '--worker-timeout', '2'],
        environment: { b: { [hangVariable]: '60' } },
        entries: [{ at: { event: 'worker-left' }, do: 'kill', to: 'b' }],
        shows: [lost('b', 'timeout')],
      },
    },
  },
  {
    id: 10,
    fault: 'A worker that is slow, by its computation or its link',
    expected:
      'It gets fewer shards, its late shards are copied to others, and the log names it with the cause.',
    tests: [
      inSuite(
        'lifecycle/stragglers',
        'a slow worker and a slow link are reported within ten steps, with their causes',
      ),
      beside(
        'coordinator/src/training/core/late-shards',
        'late work is duplicated to an idle worker, and the first result wins',
      ),
    ],
  },
  {
    id: 11,
    fault: 'A connection dies in silence (cable, firewall)',
    expected: 'Heartbeats end it within six seconds on both sides.',
    scenarios: {
      'and heals later': {
        args: waitForLate,
        entries: [
          { at: { step: 20 }, do: 'silence', to: 'b' },
          { at: { event: 'worker-left' }, do: 'heal', to: 'b' },
        ],
        shows: [lost('b')],
      },
    },
  },
  {
    id: 12,
    fault: 'Messages reach a worker, but its answers are lost',
    expected: 'As a lost connection: no worker is counted twice.',
    simulated: true,
    scenarios: {
      'until its connection ends': {
        args: waitForLate,
        entries: [
          { at: { step: 20 }, do: 'mute', to: 'b' },
          { at: { event: 'worker-left' }, do: 'heal', to: 'b' },
          { do: 'reset', to: 'b' },
        ],
        shows: [lost('b')],
      },
    },
  },
  {
    id: 13,
    fault: 'A partition that heals before a time-out',
    expected: 'No step is lost, and no worker has to rejoin.',
    simulated: true,
    scenarios: {
      'while others go on': {
        entries: [
          { at: { step: 20 }, do: 'silence', to: 'b' },
          { at: { step: 25 }, do: 'heal', to: 'b' },
        ],
      },
    },
  },
  {
    id: 14,
    fault: 'A slow and lossy network (10 Mbit/s, 300 ms)',
    expected: 'Slower, with the same bits.',
    simulated: true,
    scenarios: {
      '10 Mbit/s for one, 300 ms for the other': {
        entries: [
          { at: { step: 20 }, do: 'throttle', to: 'a', value: 1_250_000 },
          { do: 'delay', to: 'b', value: 300 },
          { at: { step: 80 }, do: 'heal', to: 'b' },
        ],
      },
    },
    untested: 'Packet loss: to TCP it is delay.',
  },
  {
    id: 15,
    fault: 'Connections are reset again and again',
    expected: 'Workers reconnect; no step is lost.',
    simulated: true,
    scenarios: {
      'six times': {
        entries: [20, 30, 40, 50, 60, 70].map(
          (step) => ({ at: { step }, do: 'reset', to: step % 20 === 10 ? 'b' : 'a' }) as const,
        ),
        shows: [lost('b')],
      },
    },
  },
  {
    id: 16,
    fault: 'A gradient arrives twice',
    expected: 'It counts once.',
    scenarios: {
      'ten times': {
        messages: [{ of: 'a', message: 'result', nth: 5, times: 10, do: 'duplicate' }],
      },
    },
    tests: [beside('coordinator/src/training/core/answers', 'drops a duplicate result')],
  },
  {
    id: 17,
    fault: 'A gradient of an earlier round arrives late',
    expected: 'It is dropped and counted.',
    scenarios: {
      'in messages': {
        messages: [{ of: 'a', message: 'result', nth: 5, times: 10, do: 'replay' }],
      },
      'through shared memory': {
        carrier: 'shm',
        messages: [{ of: 'a', message: 'result', nth: 2, times: 3, do: 'replay' }],
      },
    },
    tests: [
      beside('coordinator/src/training/core/answers', 'drops and counts a result of ${what}'),
      beside(
        'coordinator/src/training/wire/inbound',
        'drops a stale result without penalty, even if its memory was reused',
      ),
    ],
  },
  {
    id: 18,
    fault: 'Messages overtake each other',
    expected: 'Answers are matched by round and WORK, never by arrival.',
    simulated: true,
    scenarios: {
      'of two workers, both ways': {
        messages: [
          { of: 'a', message: 'result', nth: 5, times: 5, do: 'postpone' },
          { of: 'b', message: 'work', nth: 30, times: 5, do: 'postpone' },
        ],
      },
    },
  },
  {
    id: 19,
    fault: 'WORK is lost, or arrives twice',
    expected: 'Lost: others compute it. Twice: the first answer counts.',
    scenarios: {
      twice: { messages: [{ of: 'a', message: 'work', nth: 5, times: 10, do: 'duplicate' }] },
      lost: {
        args: ['--worker-timeout', '2'],
        messages: [{ of: 'b', message: 'work', nth: 30, do: 'drop' }],
        entries: [{ at: { event: 'worker-left' }, do: 'reset', to: 'b' }],
        shows: [lost('b', 'timeout')],
      },
    },
    tests: [
      beside(
        'worker/src/core/step',
        'does not recompute a duplicate WORK, whose result may still be read',
      ),
    ],
  },
  {
    id: 20,
    fault: 'A gradient that is not finite',
    expected:
      'It never reaches the weights: the round is computed once more; then the run ends with step, phase and a code of its own, or skips the update (`--on-nonfinite skip`).',
    tests: [
      inSuite(
        'recipes/not-finite',
        'skips the same rounds with `skip`, for any workers and across a resume',
      ),
      inSuite(
        'lifecycle/faults',
        'a diverging run names the step, keeps the prior checkpoint and diverges again on resume',
      ),
    ],
  },
  {
    id: 21,
    fault: 'Tensors of a wrong shape or length, or missing',
    expected: 'Refused: the worker is sent away, and others compute its shards.',
    // Every answer from the tenth on is spoiled, since one may be dropped unread: another worker
    // has computed its shards meanwhile.
    scenarios: {
      'a shorter gradient': {
        messages: [{ of: 'b', message: 'result', nth: 10, times: Infinity, do: 'shorten' }],
        shows: [{ event: 'worker-refused', with: { worker: 'b' } }, lost('b', 'expelled')],
      },
      'none at all': {
        messages: [{ of: 'b', message: 'result', nth: 10, times: Infinity, do: 'truncate' }],
        shows: [{ event: 'worker-refused', with: { worker: 'b' } }, lost('b', 'expelled')],
      },
    },
  },
  {
    id: 22,
    fault: 'A bit of a tensor flips on its way',
    expected: 'Its checksum shows it: the WORK is sent again, a bounded number of times.',
    scenarios: {
      'of gradients and of weights': {
        messages: [
          { of: 'a', message: 'result', nth: 10, do: 'flip a bit' },
          { of: 'b', message: 'work', nth: 20, do: 'flip a bit' },
        ],
      },
    },
    tests: [
      inSuite(
        'network/damaged-link',
        'occasional corruption causes retransmissions but leaves the weights unchanged',
      ),
    ],
    untested: 'In shared memory nothing is sent.',
  },
  {
    id: 23,
    fault: 'kill -9 of the coordinator in any state',
    expected:
      'The next one resumes from the last checkpoint; workers started by hand wait for it and join again.',
    scenarios: {
      'in the middle of a run, with two carriers': {
        carrier: 'mixed',
        entries: [
          { at: { step: 50 }, do: 'kill', to: coordinator },
          { do: 'start', to: coordinator },
        ],
      },
    },
    tests: [
      inWorlds,
      inSuite(
        'lifecycle/lifecycle',
        'manually started workers outlive a killed coordinator and finish with the next one',
      ),
    ],
  },
  {
    id: 24,
    fault: 'Two coordinators for one run',
    expected:
      'The second is refused with the process of the first, on another host that shares its disk too. One whose process or disk stands still for 15 s loses the run to the second, and ends when it finds out.',
    tests: [
      inSuite(
        'lifecycle/lifecycle',
        "a second coordinator on the same directory or endpoint is refused with the first's pid",
      ),
      inSuite(
        'network/other-host',
        'a coordinator on another host takes over only once the first stops responding',
      ),
      beside(
        'coordinator/src/storage/disk/lease',
        'goes to exactly one of many processes that see it expire',
      ),
    ],
  },
  {
    id: 25,
    fault: 'The disk fills up',
    expected: 'Training goes on; older checkpoints stay; checkpoints are tried again.',
    scenarios: {
      'for a while': {
        diskMegabytes: 16,
        entries: [
          { at: { event: 'checkpoint' }, do: 'fill disk', to: coordinator },
          {
            at: { says: /A checkpoint could not be written; training continues/, by: coordinator },
            do: 'empty disk',
            to: coordinator,
          },
        ],
      },
    },
    tests: [
      own('checkpoints', 'a disk that is full at random times'),
      inSuite(
        'lifecycle/faults',
        'a full disk fails only the final checkpoint, and a resume gives the same weights',
      ),
      inSuite(
        'lifecycle/faults',
        'a run completes if disk space frees up during the final checkpoint',
      ),
    ],
  },
  {
    id: 26,
    fault: 'The disk reports errors, or is read-only',
    expected: 'As a full disk. No failed write counts as done, and no partial file is left.',
    tests: [
      beside('shared/src/disk/files', 'a failure in ${kind} leaves only the old file'),
      beside(
        'coordinator/src/storage/checkpoint/store',
        'full or read-only: older checkpoints stay',
      ),
      own('checkpoints', 'a disk that fails at random, ${what}'),
    ],
  },
  {
    id: 27,
    fault: 'kill -9 or a power loss while a checkpoint is written',
    expected: 'Every checkpoint that is there is whole.',
    tests: [
      own('checkpoints', 'survive ${kills * stores} kill -9 at random times during writes'),
      inWorlds,
    ],
  },
  {
    id: 28,
    fault: 'A checkpoint is truncated or damaged',
    expected: 'The one before it is used, and the log says so.',
    tests: [
      own('checkpoints', 'a truncated or bit-flipped checkpoint falls back to the previous one'),
      beside(
        'coordinator/src/storage/checkpoint/store',
        'is skipped if any file has a flipped bit',
      ),
    ],
  },
  {
    id: 29,
    fault: 'A checkpoint of another recipe, other data or other options',
    expected: 'Refused, with the difference. Any number of workers may resume.',
    tests: [
      inSuite('commands/bad-input.isolated', 'another recipe'),
      inSuite('commands/bad-input.isolated', 'other data'),
      inSuite('commands/bad-input.isolated', 'a changed flag'),
      inSuite(
        'lifecycle/other-workers',
        'a resume with another worker count and transport gives the same weights',
      ),
    ],
  },
  {
    id: 30,
    fault: 'Data that is missing, truncated or damaged',
    expected:
      'Refused before anything starts, with file and offset. It is read once: what happens to the file later does not matter.',
    tests: [
      beside('data/src/arrays/idx', 'a mutated file is refused, or is one array'),
      beside(
        'data/src/arrays/idx',
        'gzip that is truncated, damaged, or followed by other bytes is refused',
      ),
      inSuite('commands/bad-input.isolated', 'counts that disagree'),
    ],
  },
  {
    id: 31,
    fault: 'A worker of another version or recipe',
    expected: 'Refused, with both versions in the sentence.',
    tests: [
      inSuite(
        'lifecycle/faults',
        'refuses workers with a wrong recipe, protocol or duplicate name, and keeps training',
      ),
    ],
  },
  {
    id: 32,
    fault: 'Messages that are malformed',
    expected: 'Refused; the coordinator never throws.',
    scenarios: {
      'from a worker that took part': {
        messages: [{ of: 'b', message: 'result', nth: 10, do: 'garble' }],
        shows: [{ event: 'worker-refused', with: { worker: 'b' } }],
      },
    },
    tests: [
      beside('shared/src/protocol/codec', 'never throws, whatever bytes arrive'),
      inSuite(
        'lifecycle/faults',
        'refuses workers with a wrong recipe, protocol or duplicate name, and keeps training',
      ),
    ],
  },
  {
    id: 33,
    fault: 'Headers made to cost memory or time',
    expected: 'Refused by size before they are decoded.',
    tests: [
      beside(
        'shared/src/protocol/codec',
        'refuses no frames, an oversized header and a header that is not msgpack',
      ),
    ],
  },
  {
    id: 34,
    fault: 'A frame larger than any tensor may be',
    expected:
      'In one piece, ZeroMQ ends its connection; in pieces, it is refused before it is joined. Training goes on.',
    tests: [
      own('flood', "oversized frames end their connection without changing the run's result"),
      beside(
        'shared/src/protocol/transport/pieces',
        'are rejected early for a frame above the maximum tensor size',
      ),
    ],
  },
  {
    id: 35,
    fault: 'A flood of connections that say nothing, or nonsense',
    expected: 'Training goes on.',
    tests: [own('flood', "hundreds of silent or garbage connections do not change a run's result")],
  },
  {
    id: 36,
    fault: 'A port in use, a host that cannot be resolved',
    expected: 'Refused at once, with address and flag.',
    tests: [
      inSuite('commands/bad-input.isolated', 'the endpoint, by a program that is not Lockstep'),
      inSuite('commands/bad-input.isolated', 'an address of another machine'),
      beside(
        'shared/src/program/http/listen',
        'fails on a port in use without disturbing its owner',
      ),
    ],
  },
  {
    id: 37,
    fault: 'The clock jumps by an hour',
    expected: 'Nothing: deadlines use a monotonic clock.',
    scenarios: {
      'forwards and back': {
        clock: true,
        entries: [
          { at: { step: 40 }, do: 'shift clocks', to: coordinator, value: 3_600_000 },
          { at: { step: 80 }, do: 'shift clocks', to: coordinator, value: -3_600_000 },
        ],
      },
    },
  },
  {
    id: 38,
    fault: 'The kernel kills a worker that takes too much memory',
    expected: 'The same as kill -9.',
    tests: [
      inSuite('lifecycle/leftovers', 'a spawned worker is restarted with backoff after kill -9'),
    ],
    untested: 'The cause is not told apart from any other kill -9.',
  },
  {
    id: 39,
    fault: 'A GPU that has no memory left',
    expected: 'The worker ends with a code and a sentence, and is started again.',
    tests: [
      beside(
        'worker/src/compute/recipe/refusals',
        'a backend failure during training names the phase',
      ),
    ],
    untested: 'On a GPU itself.',
  },
  {
    id: 40,
    fault: 'A GPU that is lost',
    expected: 'The worker ends with a code of its own, unless TensorFlow aborts it; others go on.',
    tests: [inSuite('lifecycle/exit-codes', 'a backend that breaks down after it was checked')],
    untested: 'On a GPU itself.',
  },
  {
    id: 41,
    fault: 'SIGTERM or preemption of a worker',
    expected: 'It says LEAVE, ends with its own code, and its shards go to others at once.',
    scenarios: {
      'and its return': {
        entries: [
          { at: { step: 20 }, do: 'terminate', to: 'b' },
          { do: 'start', to: 'b' },
        ],
      },
    },
    tests: [inSuite('lifecycle/exit-codes', 'a worker that is preempted')],
  },
  {
    id: 42,
    fault: 'SIGTERM or preemption of the coordinator',
    expected:
      'A checkpoint of the round under way, and its own code; workers wait for the next. A second signal ends it at once.',
    scenarios: {
      'and its return': {
        entries: [
          { at: { step: 50 }, do: 'terminate', to: coordinator },
          { do: 'start', to: coordinator },
        ],
      },
    },
    tests: [
      inSuite('lifecycle/exit-codes', 'a coordinator that is preempted'),
      inSuite(
        'lifecycle/lifecycle',
        'a second signal exits at once with 128 plus its number, leaving no workers',
      ),
    ],
  },
  {
    id: 43,
    fault: 'A worker joins in the middle',
    expected: 'It gets the weights, and shards from the next round on.',
    scenarios: {
      'with the other carrier': {
        carrier: 'mixed',
        late: ['b'],
        args: ['--workers', '1'],
        entries: [
          // The run would be over before a process has started.
          { at: { step: 40 }, do: 'stop', to: 'a' },
          { do: 'start', to: 'b' },
          { at: { event: 'worker-joined', times: 2 }, do: 'continue', to: 'a' },
        ],
      },
    },
    tests: [
      inSuite(
        'lifecycle/late-worker',
        "a late joiner takes over a killed worker's shards with identical weights",
      ),
    ],
  },
  {
    id: 44,
    fault: 'A flood of requests for metrics',
    expected: 'Answered with 429; training goes on.',
    tests: [
      inSuite(
        'monitoring/http',
        'training continues under a flood of scrapes, and /sd lists a spawned worker',
      ),
      beside(
        'coordinator/src/reporting/http/server',
        'disconnects clients that send their request too slowly',
      ),
    ],
  },
  {
    id: 45,
    fault: 'Nobody reads the output, or the disk of the log is full',
    expected: 'Training goes on; only lines of the log are lost.',
    tests: [
      inSuite('lifecycle/dead-output', ': the run completes with the same bits'),
      inSuite(
        'lifecycle/dead-output',
        'a run completes with the same weights if its log files cannot be written',
      ),
    ],
  },
  {
    id: 46,
    fault: 'A worker with a replica dies or freezes, or another one joins',
    expected:
      'The loan ends, the furthest replica returns the model, and a new loan begins. No step is lost.',
    simulated: true,
    tests: [inSuite('network/mesh', 'survive a killed, a new and a frozen worker, with keys')],
  },
  {
    id: 47,
    fault: 'All replicas die at once',
    expected:
      'The steps of the loan, about a minute at most, are computed again, and reported once.',
    tests: [inWorlds],
  },
  {
    id: 48,
    fault: 'SIGTERM to all processes, or kill -9 of the coordinator, while the model is lent',
    expected:
      'After SIGTERM the model is returned for a checkpoint. Either topology resumes the run.',
    simulated: true,
    tests: [
      inSuite(
        'network/mesh',
        'save the model when all processes are stopped, and resume as a parameter server',
      ),
      inSuite(
        'network/mesh',
        'resume a killed parameter-server run, and survive another coordinator crash',
      ),
    ],
  },
  {
    id: 49,
    fault: 'Workers cannot reach each other (firewall)',
    expected:
      'The log names them, and the address that failed. The run goes on in a star, and tries replicas again later and later.',
    simulated: true,
    tests: [
      beside(
        'coordinator/src/training/core/loan',
        'falls back to the parameter server if workers cannot reach each other',
      ),
    ],
  },
  {
    id: 50,
    fault: 'A bit flips in one of several replicas',
    expected:
      'Their checksums differ. The steps of the loan are computed again, and leave no trace in losses or checkpoints.',
    simulated: true,
    tests: [
      beside(
        'coordinator/src/training/core/loan',
        'rolls back if checksums differ, and refuses a worker that the majority contradicts',
      ),
    ],
  },
  {
    id: 51,
    fault: 'The model takes longer to travel than `--worker-timeout`',
    expected: 'Each segment renews the deadline, and the loan begins when all have the model.',
    simulated: true,
    tests: [
      beside(
        'coordinator/src/training/core/loan',
        'schedules no round until every worker has the model',
      ),
    ],
  },
];

/** Faults that a run does not survive, which no test can show. */
export const notSurvived = [
  'The loss of the run directory without `--mirror-to`: everything that a resume needs is there.',
  'A disk that reports an fsync it has not done.',
  'Workers whose devices compute different bits: refused, unless `--allow-mixed-numerics` gives up the promise.',
  'A worker that computes wrong numbers of the right shape, by a broken device or on purpose, unless `--audit 1` compares every answer.',
  'A bit that flips in the memory of the coordinator, or of a replica that has no other to be compared with.',
] as const;
