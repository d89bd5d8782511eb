import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { findProcessLimit } from './process-limit.ts';

const status = (user: number, threads: number): string =>
  `Name:\tnode\nUid:\t${user}\t${user}\t${user}\t${user}\nThreads:\t${threads}\n`;

function find(limit: number | string, files: Readonly<Record<string, string>> = {}) {
  const all: Record<string, string> = {
    '/proc/self/limits': `Max processes             ${limit}                   ${limit}     processes\n`,
    '/proc/self/status': status(1000, 15),
    '/proc/self/cgroup': '0::/job/step\n',
    '/proc/loadavg': '0.10 0.20 0.30 1/555 4\n',
    '/proc/1/status': status(0, 500),
    '/proc/2/status': status(1000, 15),
    '/proc/3/status': status(1000, 40),
    ...files,
  };
  return findProcessLimit(
    32,
    (path) => all[path] ?? '',
    () => ['1', '2', '3', '4', 'self'],
  );
}

describe('the limit on processes', () => {
  test("is named if the user's own threads leave no room for a worker", () => {
    assert.match(find(60)!, /limit of 60 .*ulimit -u/);
    assert.equal(find(100), undefined);
    assert.equal(find('unlimited'), undefined);
    assert.equal(find(60, { '/proc/self/status': status(0, 15) }), undefined);
  });

  test('is found in a control group above that of the process', () => {
    const job = (most: string) => ({
      '/sys/fs/cgroup/job/pids.max': `${most}\n`,
      '/sys/fs/cgroup/job/pids.current': '55\n',
    });
    assert.match(find('unlimited', job('64'))!, /limit of 64 .*--pids-limit/);
    for (const most of ['max', '4096']) assert.equal(find('unlimited', job(most)), undefined);
  });
});
