import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Logger } from '@lockstep/shared';
import { findOwnGpu } from './own-gpu.ts';

const ignore = (): void => {};
const log: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

test(
  'findOwnGpu has workers without --gpu open different GPUs',
  { skip: process.platform === 'win32' && 'needs sh, for a fake nvidia-smi' },
  async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-test-'));
    t.after(() => rm(folder, { recursive: true }));
    const uuids = [0, 1].map(() => `GPU-${randomUUID()}`);
    const lines = uuids.map((uuid, index) => `echo 'GPU ${index}: L4 (UUID: ${uuid})'`);
    const script = ['#!/bin/sh', '[ "$1" = -L ] || exit 1', ...lines].join('\n');
    await writeFile(join(folder, 'nvidia-smi'), script, { mode: 0o755 });
    const open = async (): Promise<string> => {
      const { gpus } = await findOwnGpu(undefined, { PATH: folder }, log);
      // The backend opens the first of the list.
      return gpus[0]!.uuid;
    };
    assert.deepEqual([await open(), await open()], uuids);
  },
);
