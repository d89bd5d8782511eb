import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { cpuQuotaCores, memoryLimitBytes, type ReadFile } from './control-groups.ts';

/** `files` are named from /sys/fs/cgroup. */
const system =
  (groups: string, files: Record<string, string | number>): ReadFile =>
  (path) => {
    if (path === '/proc/self/cgroup') return groups;
    const text = files[path.replace('/sys/fs/cgroup/', '')];
    return text === undefined ? '' : `${text}\n`;
  };

describe('memoryLimitBytes', () => {
  test('uses the tightest limit along a cgroup v2 path', () => {
    const files = {
      'slurm/memory.max': 9000,
      'slurm/job_7/memory.max': 2000,
      'slurm/job_7/task_0/memory.max': 'max',
      'slurm/job_8/memory.max': 1000,
    };
    assert.equal(memoryLimitBytes(system('0::/slurm/job_7/task_0\n', files)), 2000);
    const throttled = { ...files, 'slurm/memory.high': 1500 };
    assert.equal(memoryLimitBytes(system('0::/slurm/job_7/task_0\n', throttled)), 1500);
  });

  test('prefers cgroup v1 if both versions are mounted', () => {
    const files = {
      'memory/job_7/memory.limit_in_bytes': 2000,
      'memory/job_7/task_0/memory.limit_in_bytes': '9223372036854771712',
    };
    assert.equal(memoryLimitBytes(system('4:memory:/job_7/task_0\n0::/\n', files)), 2000);
  });

  test("reads a container's limit at the mount point, whatever its path", () => {
    assert.equal(memoryLimitBytes(system('0::/\n', { 'memory.max': 2000 })), 2000);
    const files = { 'memory/memory.limit_in_bytes': 2000 };
    assert.equal(memoryLimitBytes(system('4:memory:/docker/ab\n', files)), 2000);
  });

  test('a system without control groups has no limit', () => {
    assert.equal(memoryLimitBytes(system('', {})), Infinity);
  });
});

describe('cpuQuotaCores', () => {
  test("uses the quota of the user's slice, rounded up", () => {
    const files = { 'user.slice/cpu.max': '150000 100000', 'user.slice/ssh/cpu.max': 'max 100000' };
    assert.equal(cpuQuotaCores(system('0::/user.slice/ssh\n', files)), 2);
  });

  test('reads a cgroup v1 quota and ignores the cpuset controller', () => {
    const files = {
      'cpu/job/cpu.cfs_quota_us': 400_000,
      'cpu/job/cpu.cfs_period_us': 100_000,
      'cpu/job/task/cpu.cfs_quota_us': -1,
      'cpu/job/task/cpu.cfs_period_us': 100_000,
    };
    assert.equal(cpuQuotaCores(system('5:cpuset:/\n3:cpu,cpuacct:/job/task\n', files)), 4);
  });

  test('treats a missing or unreadable quota as unlimited', () => {
    for (const text of ['max 100000', '', 'nonsense'])
      assert.equal(cpuQuotaCores(system('0::/\n', { 'cpu.max': text })), Infinity);
  });
});
