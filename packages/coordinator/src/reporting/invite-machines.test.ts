import assert from 'node:assert/strict';
import { resolve, sep } from 'node:path';
import { describe, test } from 'node:test';
import { createLogger } from '@lockstep/shared';
import { type Invitation, inviteMachines } from './invite-machines.ts';

function invite(changes: Partial<Invitation>): string {
  let text = '';
  const destination = { write: (line: string) => void (text += line) };
  const invitation: Invitation = {
    options: { spawn: true, keys: 'no-keys' },
    devices: { workers: 1, backend: 'jit' },
    run: { shardCount: 8, batchSize: 128, execution: 'graph' },
    recipeFile: undefined,
    ...changes,
  };
  inviteMachines('tcp://10.0.0.1:5555', invitation, createLogger({ level: 'info', destination }));
  return text.trimEnd().replace(/^\S+ /, '').replaceAll(sep, '/');
}

const withFiles = (...names: string[]): Partial<Invitation> => ({
  recipeFile: resolve('models/net.ts'),
  code: {
    files: new Map([...names, 'net.ts'].map((name) => [name, new Uint8Array()])),
    runDirectory: resolve('run'),
  },
});

describe('inviteMachines', () => {
  test('prints a command that uses the whole machine', () => {
    assert.equal(
      invite({}),
      'INFO To add another machine, copy no-keys/worker.key into the clone or project in which Lockstep is installed on it, and run there: npx --yes=false worker --connect tcp://10.0.0.1:5555 --key worker.key --processes 0',
    );
    assert.match(
      invite({ devices: { workers: 1, backend: 'wasm' } }),
      /--processes 0 --threads 1$/,
    );
    assert.match(invite({ workerBytes: 8e9 }), /--key worker\.key$/);
  });

  test('warns if spawned workers take all shards, and says what leaves room', () => {
    const full = { workers: 8, backend: 'jit' } as const;
    assert.match(invite({ devices: full }), /^WARN .* a spare, .* --workers 4 leaves room/);
    assert.match(invite({ devices: { workers: 8 } }), /--workers 8 --shards 16 leaves room/);
    assert.match(
      invite({ devices: full, options: { spawn: false } }),
      /^INFO To add another machine, go to/,
    );
  });

  test('names every file that the recipe imports', () => {
    assert.match(
      invite(withFiles('loss.ts', 'lib/block.ts')),
      /key, models\/net\.ts, models\/loss\.ts and models\/lib\/block\.ts \(as lib\/block\.ts\) into .* --recipe \.\/net\.ts /,
    );
    assert.match(
      invite(withFiles('.packages/0-index.js')),
      /key and run\/recipe-copy into .* --recipe \.\/recipe-copy\/net\.ts /,
    );
  });
});
