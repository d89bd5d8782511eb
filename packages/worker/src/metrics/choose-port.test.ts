import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resolveOptions } from '../options/resolve-options.ts';
import { choosePort } from './choose-port.ts';

const cases = [
  ['--gpu 0', true, 0],
  ['--connect ipc:///tmp/socket --metrics-token a', true, 0],
  ['--metrics-port 9500', true, 9500],
  ['--metrics-port 0', false, 0],
  ['--connect tcp://192.0.2.1:5555', true, undefined],
  ['--metrics-token a', false, undefined, '--metrics-token has no effect without --metrics-port.'],
  ['--metrics-host ::', false, undefined, '--metrics-host has no effect without --metrics-port.'],
] as const;

for (const [flags, hasGpu, ...expected] of cases)
  test(`a worker picks its metrics port for ${flags} on a ${hasGpu ? 'GPU' : 'CPU'}`, async () => {
    const warnings: string[] = [];
    const warn = (sentence: string): void => void warnings.push(sentence);
    const port = choosePort(await resolveOptions(flags.split(' '), warn), hasGpu, warn);
    assert.deepEqual([port, ...warnings], expected);
  });
