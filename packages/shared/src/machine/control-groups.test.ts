import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  countAllowedCores,
  cpuQuotaCores,
  memoryHeadroomBytes,
  memoryLimitBytes,
  parseCores,
  type ReadFile,
} from './control-groups.ts';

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

  test('ignores a reservation, and finds the limit of a cgroup v1 above the container', () => {
    const files = {
      'memory/memory.limit_in_bytes': '9223372036854771712',
      'memory/memory.soft_limit_in_bytes': 500,
      'memory/memory.stat': 'rss 7\nhierarchical_memory_limit 2000\nhierarchical_memsw_limit 900',
    };
    assert.equal(memoryLimitBytes(system('4:memory:/ecs/task/ab\n', files)), 2000);
  });

  test('a system without control groups has no limit', () => {
    assert.equal(memoryLimitBytes(system('', {})), Infinity);
    assert.equal(memoryHeadroomBytes(system('', {})), Infinity);
  });
});

describe('memoryHeadroomBytes', () => {
  test('counts the page cache as free, but not shared memory', () => {
    const second = {
      'memory.max': 2000,
      'memory.current': 1990,
      'memory.stat':
        'file 1600\nshmem 100\ninactive_file 1000\nactive_file 500\nslab_reclaimable 40',
    };
    assert.equal(memoryHeadroomBytes(system('0::/\n', second)), 1550);
    const first = {
      'memory/memory.limit_in_bytes': 2000,
      'memory/memory.usage_in_bytes': 1990,
      'memory/memory.stat': 'inactive_file 1\ntotal_inactive_file 1000\ntotal_active_file 500',
    };
    assert.equal(memoryHeadroomBytes(system('4:memory:/docker/ab\n', first)), 1510);
  });

  test('counts what other tasks of the job use, and is never negative', () => {
    const files = {
      'job/memory.max': 4000,
      'job/memory.current': 3700,
      'job/task/memory.max': 2000,
      'job/task/memory.current': 100,
    };
    assert.equal(memoryHeadroomBytes(system('0::/job/task\n', files)), 300);
    const throttled = { ...files, 'job/memory.high': 3000 };
    assert.equal(memoryHeadroomBytes(system('0::/job/task\n', throttled)), 0);
  });
});

describe('the affinity mask', () => {
  test("parses Linux's CPU lists", () => {
    assert.deepEqual(parseCores('0'), [0]);
    assert.deepEqual(parseCores('0-3,8,10-11\n'), [0, 1, 2, 3, 8, 10, 11]);
    assert.deepEqual(parseCores(''), []);
  });

  test('counts only the cores that are online', () => {
    const files = {
      '/proc/self/status': 'Cpus_allowed:\tfffc\nCpus_allowed_list:\t2-15\nMems_allowed_list:\t0',
      '/sys/devices/system/cpu/online': '0-3,6',
    };
    assert.equal(countAllowedCores(system('', files)), 3);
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
