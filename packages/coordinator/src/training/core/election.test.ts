import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { printed } from '@lockstep/shared';
import type { Effect } from './events.ts';
import { describeMismatch } from './mismatch.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import { create, hello, kinds, ready, refusals } from './testing.ts';

const backends = ['jit', 'tensorflow', 'wasm'];
type Machines = Record<
  string,
  { backend: string; isOnGpu?: true; followsRun?: true; processes?: number }
>;

const greet = (state: State, peer: string, machine: Machines[string]): Effect[] =>
  step(state, { ...hello(peer), ...machine }, 0);
/** Each backend has a fingerprint of its own. */
const build = (state: State, peer: string, backend: string): Effect[] =>
  step(
    state,
    ready(state, peer, {
      backend,
      isOnGpu: state.workers.get(peer)?.isOnGpu,
      fingerprint: backend,
    }),
    0,
  );
const arrive = (state: State, peer: string, machine: Machines[string]): Effect[] => [
  ...greet(state, peer, machine),
  ...build(state, peer, machine.backend),
];
const notices = (effects: Effect[]) =>
  effects.flatMap((each) =>
    each.do === 'send' && each.message.type === 'notice' ? [each.message] : [],
  );

function* orders(names: readonly string[]): Generator<string[]> {
  if (names.length === 0) yield [];
  for (const [index, first] of names.entries())
    for (const rest of orders(names.toSpliced(index, 1))) yield [first, ...rest];
}

describe('election of a backend', () => {
  const [wasm, tensorflow, cuda] = [
    { backend: 'wasm' },
    { backend: 'tensorflow' },
    { backend: 'cuda', isOnGpu: true as const },
  ];
  const cases: [string, Machines, string][] = [
    ['the majority', { a: wasm, b: tensorflow, c: tensorflow }, 'tensorflow'],
    ['a slow majority', { a: wasm, b: wasm, c: tensorflow }, 'wasm'],
    [
      'the faster backend in a tie',
      { a: wasm, b: wasm, c: tensorflow, d: tensorflow },
      'tensorflow',
    ],
    ['a GPU before any number of CPUs', { a: wasm, b: wasm, c: cuda }, 'cuda'],
    [
      'the team with the most processes',
      { a: { ...wasm, processes: 3 }, b: tensorflow, c: tensorflow },
      'wasm',
    ],
  ];
  for (const [what, machines, winner] of cases)
    test(`takes ${what} in every order, and refuses the others only at the start`, () => {
      const names = Object.keys(machines);
      for (const order of orders(names)) {
        const state = create({ backends, workersWanted: names.length });
        const effects = order.map((peer) => arrive(state, peer, machines[peer]!));
        assert.deepEqual([state.stage, state.fingerprint], ['training', winner]);
        assert.deepEqual(refusals(effects.slice(0, -1).flat()), []);
        const refused = refusals(effects.at(-1)!)
          .map(({ peer }) => peer)
          .sort();
        assert.deepEqual(
          refused,
          names.filter((peer) => machines[peer]!.backend !== winner),
        );
        const admitted = notices(effects.flat()).filter(({ isAdmitted }) => isAdmitted);
        assert.deepEqual(
          admitted.map(({ peer }) => peer).sort(),
          names.filter((peer) => !refused.includes(peer)),
        );
      }
    });

  test('waits for further workers that still compile, if they may outvote the first', () => {
    const state = create({ backends, workersWanted: 1 });
    greet(state, 'b', tensorflow);
    arrive(state, 'a', wasm);
    assert.equal(state.stage, 'gathering');
    build(state, 'b', 'tensorflow');
    assert.equal(state.fingerprint, 'tensorflow');
    const alike = create({ backends, workersWanted: 1 });
    greet(alike, 'b', wasm);
    arrive(alike, 'a', wasm);
    assert.equal(alike.stage, 'training');
  });

  for (const built of ['wasm', 'jit'])
    test(`asks a worker with --backend auto to follow once, which then builds on ${built}`, () => {
      const machines: Machines = { a: wasm, b: wasm, auto: { backend: 'jit', followsRun: true } };
      for (const order of orders(Object.keys(machines))) {
        const state = create({ backends, workersWanted: 3 });
        const effects = order.flatMap((peer) => arrive(state, peer, machines[peer]!));
        const last = effects.findLast((each) => each.do === 'welcome')!.message;
        assert.deepEqual([last.peer, last.backends![0]], ['auto', 'wasm']);
        assert.equal(refusals(build(state, 'auto', built)).length, built === 'wasm' ? 0 : 1);
        assert.deepEqual([state.stage, state.fingerprint], ['training', 'wasm']);
      }
    });

  test('warns in both logs, and goes on waiting, if too few workers agree', () => {
    const state = create({ backends, minWorkers: 2 });
    const effects = [...arrive(state, 'a', wasm), ...arrive(state, 'b', tensorflow)];
    assert.equal(state.stage, 'gathering');
    assert.ok(kinds(effects).includes('workers-differ'));
    assert.match(
      notices(effects).at(-1)!.warning!,
      /worker a will be refused.*--backend tensorflow/,
    );
  });

  test('plans again for a GPU that comes after a CPU', () => {
    const state = create({ backends, guessedDevices: 'cpu' });
    arrive(state, 'a', wasm);
    assert.match(JSON.stringify(greet(state, 'b', cuda)), /"bye".*"replanFor":"gpu"/);
  });

  test('calls a worker beyond the shards a spare, in both logs', () => {
    const state = create({ backends, workersWanted: 4 });
    for (const peer of ['a', 'b', 'c', 'd']) arrive(state, peer, wasm);
    const effects = arrive(state, 'e', wasm);
    assert.ok(kinds(effects).includes('worker-spare'));
    assert.match(notices(effects)[0]!.warning!, /Worker e is a spare.*--shards 5/);
  });
});

describe('refusal of a worker with other bits', () => {
  const cpu = { backend: 'tensorflow', device: 'CPU', instructionSet: 'AVX2', version: '1' };
  const gpu = { backend: 'cuda', device: 'A100 (GPU 0)', version: '1' };
  for (const [field, worker, run, expected] of [
    [
      'backend',
      { ...cpu, backend: 'wasm' },
      cpu,
      /has wasm on .*run has tensorflow .* --backend tensorflow/,
    ],
    [
      'installation',
      { ...cpu, backend: 'jit', followsRun: true },
      cpu,
      /does not work on the worker's machine/,
    ],
    ['kind of device', cpu, gpu, /needs such a GPU/],
    ['card', { ...gpu, device: '2 x H100 (GPU 1)' }, gpu, /on H100, .* on A100, .*one model/],
    [
      'device on jit',
      { backend: 'jit', device: 'CPU (AVX2)' },
      { backend: 'jit', device: 'A100 (GPU 0)', isOnGpu: true },
      /--precision tf32.*only GPUs of that model/,
    ],
    [
      'device on tensorflow',
      { ...gpu, isOnGpu: true },
      cpu,
      /without --gpu, and with --backend tensorflow/,
    ],
    [
      'wider instruction set',
      { ...cpu, instructionSet: 'AVX-512' },
      cpu,
      /AVX-512.*ONEDNN_MAX_CPU_ISA=AVX2/,
    ],
    [
      'narrower instruction set',
      cpu,
      { ...cpu, instructionSet: 'AVX-512' },
      /--backend jit on all/,
    ],
    [
      'result on jit, where the processor cannot be the cause',
      { backend: 'jit', device: 'CPU (AVX2)', version: '1' },
      { backend: 'jit', device: 'CPU (AVX-512)', version: '1' },
      /jit has the same bits on every processor, so the code differs/,
    ],
  ] as const)
    test(`has a remedy for another ${field}`, () =>
      assert.match(printed(describeMismatch(worker, run, create())), expected));

  const adviceIn = (state: State): string =>
    printed(describeMismatch({ backend: 'wasm' }, cpu, state));

  test('offers mixed numerics only for a new run, since a resume refuses the flag', () => {
    assert.match(adviceIn(create()), /Or start a new run: --allow-mixed-numerics there/);
    assert.match(
      adviceIn(create({}, { hardware: cpu, fingerprint: 'f' })),
      /Or start a new run, which takes .* --init-from: --allow-mixed-numerics there/,
    );
  });

  test('offers no mixed numerics to a run that is audited or private', () => {
    const privacy = { epsilon: 3, delta: 1e-5, maxGradNorm: 1, noiseMultiplier: 1, samples: 100 };
    for (const changes of [{ auditRate: 0.1 }, { run: { ...create().plan.run, privacy } }])
      assert.doesNotMatch(adviceIn(create(changes)), /mixed-numerics/);
  });
});
