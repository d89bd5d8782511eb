import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect } from './events.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import { create, hello, kinds, ready, result } from './testing.ts';

const lists = { gpuBackends: ['cuda', 'jit'], backends: ['jit', 'tensorflow', 'wasm'] };
const onCpu = { backend: 'jit', followsRun: true } as const;
const onGpu = { ...onCpu, isOnGpu: true } as const;
const onCuda = { ...onGpu, backend: 'cuda' } as const;

const greet = (state: State, peer: string, machine: object): Effect[] =>
  step(state, { ...hello(peer), ...machine }, 0);
/** Each backend has one fingerprint on all devices. */
const build = (state: State, peer: string, machine: { backend: string }): Effect[] =>
  step(state, ready(state, peer, { ...machine, fingerprint: machine.backend }), 0);
const arrive = (state: State, peer: string, machine: { backend: string }): Effect[] => [
  ...greet(state, peer, machine),
  ...build(state, peer, machine),
];
const endOf = (effects: Effect[]) => effects.find((each) => each.do === 'finish');
const welcomeOf = (effects: Effect[]) => effects.find((each) => each.do === 'welcome')!.message;

describe('the devices of a run', () => {
  test('may be CPUs and GPUs together on jit, and count as GPUs then', () => {
    const state = create({ ...lists, workersWanted: 2 });
    const effects = [...arrive(state, 'a', onCpu), ...arrive(state, 'b', onGpu)];
    assert.deepEqual([state.stage, state.workers.size], ['training', 2]);
    assert.equal(effects.find((each) => each.do === 'choose-numerics')!.deviceKind, 'gpu');
  });

  test('are elected by their GPUs, however many CPUs share a backend', () => {
    const state = create({ ...lists, workersWanted: 5 });
    for (const [index, machine] of [onCpu, onCpu, onGpu, onCuda, onCuda].entries())
      arrive(state, String(index), {
        backend: machine.backend,
        ...('isOnGpu' in machine && { isOnGpu: true }),
      });
    assert.equal(state.fingerprint, 'cuda');
  });

  test('ask a later worker with cuda for jit on its GPU', () => {
    const state = create({ ...lists, workersWanted: 1 });
    assert.equal(welcomeOf(greet(state, 'a', onCpu)).gpuBackends, undefined);
    build(state, 'a', onCpu);
    assert.deepEqual(welcomeOf(greet(state, 'b', onCuda)).gpuBackends, ['jit']);
  });

  test('decide its defaults, unless the run cannot use their backend', () => {
    const guess = { ...lists, guessedDevices: 'cpu' } as const;
    assert.equal(endOf(greet(create(guess), 'a', onGpu))?.replanFor, 'gpu');
    assert.equal(endOf(greet(create({ ...guess, gpuBackends: ['cuda'] }), 'a', onGpu)), undefined);
  });

  test('are CPUs once the last worker has left its GPU, and the log says why', () => {
    const state = create({ ...lists, guessedDevices: 'gpu' });
    for (const peer of ['a', 'b']) greet(state, peer, onGpu);
    const fallen = { ...onCpu, gpuFault: 'Full.' };
    assert.equal(endOf(greet(state, 'a', fallen)), undefined);
    assert.ok(kinds(build(state, 'a', onCpu)).includes('gpu-fault'));
    const { replanFor, reason } = endOf(greet(state, 'b', fallen))!;
    assert.equal(replanFor, 'cpu');
    assert.match(reason, /defaults for CPUs\. Full\.$/);
  });

  test('are left if local workers fail on GPUs that nobody has named', () => {
    const failure = { type: 'spawn-gave-up', code: 'gpu-unavailable', reason: 'Full.' } as const;
    const end = (mayLeaveGpus: boolean) =>
      endOf(step(create({ hasLocalWorkers: true, mayLeaveGpus }), failure, 0))!;
    assert.deepEqual(
      [end(true).leavesGpus, end(true).reason],
      [true, 'Workers run on the CPU: Full.'],
    );
    assert.equal(end(false).outcome, 'failed');
  });

  test('are kept after the first round', () => {
    const state = create({ hasLocalWorkers: true, mayLeaveGpus: true, workersWanted: 1 });
    arrive(state, 'a', onGpu);
    assert.ok(state.mayLeaveGpus);
    step(state, result(state, 'a', [0, 1, 2, 3]), 0);
    step(state, { type: 'committed' }, 0);
    assert.ok(!state.mayLeaveGpus);
  });
});
