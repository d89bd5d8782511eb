import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { optionTable } from '../../options/option-table.ts';
import { coordinatorDefaults, gpusOf, taskOf, workerArguments } from './task.ts';

const variables = {
  SLURM_PROCID: '5',
  SLURM_LOCALID: '1',
  SLURM_NODEID: '1',
  SLURM_STEP_TASKS_PER_NODE: '4(x2)',
  SLURM_STEP_NUM_TASKS: '8',
  SLURM_JOB_ID: '1234567',
  SLURM_STEP_NODELIST: 'n[2-3]',
  SLURM_JOB_NODELIST: 'n[1-3]',
};
const first = { ...variables, SLURM_PROCID: '0' };
const options = {
  keys: undefined,
  backend: 'auto',
  recipe: 'gan',
  logLevel: 'info',
  metricsHost: '127.0.0.1',
  metricsToken: undefined,
} as const;
const isUsage = (pattern: RegExp) => (error: unknown) =>
  error instanceof LockstepError && error.code === 'usage' && pattern.test(error.message);

describe('Slurm task', () => {
  test('fails outside a job step, naming the missing variable', () => {
    for (const name of Object.keys(variables).filter((each) => each !== 'SLURM_JOB_NODELIST'))
      assert.throws(
        () => taskOf({ ...variables, [name]: undefined }, undefined),
        isUsage(new RegExp(`variable ${name}: start it`)),
      );
  });

  test('every task is a worker and the first also the coordinator, unless a role is set', () => {
    const roleOf = (
      environment: NodeJS.ProcessEnv,
      role?: 'coordinator' | 'worker',
    ): [boolean, boolean] => {
      const task = taskOf(environment, role);
      return [task.isCoordinator, task.isWorker];
    };
    assert.deepEqual(roleOf(first), [true, true]);
    assert.deepEqual(roleOf(variables), [false, true]);
    assert.deepEqual(roleOf(first, 'coordinator'), [true, false]);
    assert.deepEqual(roleOf(first, 'worker'), [false, true]);
  });

  test('takes the node list from its step, or from the job for a separate coordinator', () => {
    assert.equal(taskOf(variables, undefined).nodes, 'n[2-3]');
    assert.equal(taskOf(variables, 'worker').nodes, 'n[1-3]');
  });
});

test('a Slurm coordinator waits for all tasks of its step, on a job-specific port', () => {
  const bind = ['--bind', 'tcp://0.0.0.0:24567', '--metrics-port', '0'];
  assert.deepEqual(coordinatorDefaults(taskOf(first, undefined)), ['--workers', '8', ...bind]);
  assert.deepEqual(coordinatorDefaults(taskOf(first, 'coordinator')), bind);
});

test("a Slurm task uses its visible GPUs, or its share of the node's", () => {
  const eight = [0, 1, 2, 3, 4, 5, 6, 7];
  const gpusFor = (
    layout: string,
    index: string,
    changes: object = {},
    visible = eight,
  ): readonly number[] => {
    const places = { SLURM_STEP_TASKS_PER_NODE: layout, SLURM_LOCALID: index, ...changes };
    return gpusOf(taskOf({ ...variables, ...places }, undefined), visible);
  };
  assert.deepEqual(gpusFor('1(x2)', '0'), eight);
  assert.deepEqual(gpusFor('8(x2)', '5'), [5]);
  assert.deepEqual(gpusFor('8(x2)', '5', {}, [0]), [0]);
  assert.deepEqual(gpusFor('1,2', '1'), [4, 5, 6, 7]);
  for (const bound of [
    { SLURM_GPUS_PER_TASK: '8' },
    { SLURM_TRES_PER_TASK: 'gres/gpu=8' },
    { SLURM_TRES_PER_TASK: 'cpu=2,gres/gpu:a100=8' },
    { SLURM_TRES_PER_TASK: 'gres:gpu:8', SLURM_TRES_BIND: 'gres/nic:closest' },
    { SLURM_TRES_BIND: 'gres/gpu:verbose,per_task:8' },
    { SLURMD_TRES_BIND: 'gpu:mask_gpu:0xff,0xff00' },
    { SLURMD_TRES_BIND: 'gpu:closest', SLURM_GPUS_ON_NODE: '16' },
  ])
    assert.deepEqual(gpusFor('2(x2)', '1', bound), eight, JSON.stringify(bound));
  for (const shared of [
    { SLURM_TRES_PER_TASK: 'cpu=4,gres/gpumem=8' },
    { SLURM_TRES_PER_TASK: 'gres/gpu=4', SLURM_TRES_BIND: 'gres/gpu:none+gres/nic:single:1' },
    { SLURM_GPUS_PER_TASK: '4', SLURMD_TRES_BIND: 'gpu:none' },
    { SLURM_TRES_BIND: 'gres/gpu:closest', SLURM_GPUS_ON_NODE: '8' },
  ])
    assert.deepEqual(gpusFor('2(x2)', '1', shared), [4, 5, 6, 7], JSON.stringify(shared));
  assert.deepEqual(
    ['0', '1', '2'].map((index) => gpusFor('3(x2)', index).length),
    [2, 3, 3],
  );
  assert.throws(() => gpusFor('8(x2)', '5', {}, [0, 1]), {
    code: 'gpu-unavailable',
    message: /8 tasks on this node see 2 GPUs/,
  });
});

describe('arguments of a Slurm worker', () => {
  const task = taskOf(variables, undefined);
  const place = { connect: 'tcp://10.0.0.2:24567', gpus: 0 };
  const common = ['--connect', 'tcp://10.0.0.2:24567', '--name', 'task-5', '--log-level', 'info'];

  test('connect to the first node, under a stable name', () => {
    assert.deepEqual(workerArguments(task, options, place), [...common, '--backend', 'auto']);
  });

  test('pass --worker-threads on', () => {
    const args = workerArguments(task, { ...options, workerThreads: 6 }, place);
    assert.deepEqual(args.slice(-2), ['--threads', '6']);
  });

  test('select all GPUs of the task', () => {
    const gpuOf = (gpus: number): string[] =>
      workerArguments(task, { ...options, backend: 'cuda' }, { ...place, gpus }).slice(6);
    assert.deepEqual(gpuOf(1), ['--backend', 'cuda', '--gpu', '0']);
    assert.deepEqual(gpuOf(8), ['--backend', 'cuda', '--processes', '8']);
    assert.deepEqual(gpuOf(0), ['--backend', 'cuda']);
  });

  test(
    "pass on the run's key, recipe and metrics options",
    { skip: process.platform !== 'linux' && 'needs Linux' },
    () => {
      const variables = {
        ...options,
        keys: 'keys',
        recipe: 'mine.mjs',
        metricsHost: optionTable.metricsHost.default,
      };
      const expected = ['--backend', 'auto', '--key', 'keys/worker.key', '--recipe', 'mine.mjs'];
      assert.deepEqual(workerArguments(task, variables, place).slice(6), expected);
      const metrics = ['--metrics-host', '0.0.0.0', '--metrics-port', '0'];
      assert.deepEqual(
        workerArguments(task, { ...options, metricsHost: '0.0.0.0' }, place).slice(8),
        metrics,
      );
    },
  );
});
