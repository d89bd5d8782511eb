import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { describe, test } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { float32, writeSafetensors } from '../../../../models/src/formats/testing.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import type { Base } from '../../options/resolve-options.ts';
import { resolveInitFrom } from './source.ts';

const sourceOf = (initFrom: string, resumed?: Base) =>
  resolveInitFrom({ initFrom }, resumed, plainLogger(assert.fail));

describe('source of initial weights', () => {
  test('is stored in config.json as an absolute path after the network name', async () => {
    assert.equal((await sourceOf('runs/old'))?.canonical, resolve('runs/old'));
    assert.equal((await sourceOf('net=runs/old'))?.canonical, `net=${resolve('runs/old')}`);
    assert.equal((await sourceOf('./a=b/c'))?.canonical, resolve('a=b/c'));
  });

  test('is recognized as a run, an adapter, a layers model or a published model', async (t) => {
    const folder = scratchDirectory(t);
    for (const name of ['run/checkpoints', 'adapter', 'layers', 'published'])
      await mkdir(join(folder, name), { recursive: true });
    const lora = {
      peft_type: 'LORA',
      r: 2,
      lora_alpha: 4,
      target_modules: ['q_proj'],
      base_model_name_or_path: join(folder, 'published'),
    };
    await writeFile(join(folder, 'adapter/adapter_config.json'), JSON.stringify(lora));
    writeSafetensors(join(folder, 'adapter/adapter_model.safetensors'), {
      'base_model.model.model.layers.0.self_attn.q_proj.lora_A.weight': float32([2, 1], 1, 2),
    });
    for (const name of ['layers/model.json', 'published/model.safetensors'])
      await writeFile(join(folder, name), '');
    for (const [path, kind] of [
      ['run', 'run'],
      ['adapter', 'adapter'],
      ['adapter/adapter_config.json', 'adapter'],
      ['layers', 'layersModel'],
      ['layers/model.json', 'layersModel'],
      ['published', 'published'],
      ['published/model.safetensors.index.json', 'published'],
    ] as const)
      assert.equal((await sourceOf(`net=${join(folder, path)}`))?.kind, kind, path);
  });

  test('is needed on a resume only without a checkpoint, or if it changed', async () => {
    const run = (initFrom: string): Base => ({ path: 'config.json', file: { initFrom } });
    const old = run(resolve('runs/old'));
    assert.equal(await sourceOf('runs/old', old), undefined);
    assert.equal(
      (await sourceOf('runs/old', { ...old, isUntrained: true }))?.nameOrPath,
      'runs/old',
    );
    assert.equal((await sourceOf('runs/moved', old))?.nameOrPath, 'runs/moved');
    const pinned = run(`hf:someone/tiny@${'a'.repeat(40)}`);
    assert.equal(await sourceOf('hf:someone/tiny', pinned), undefined);
  });
});
