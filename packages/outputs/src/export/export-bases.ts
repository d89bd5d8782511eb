/** The frozen bases of an exported model, without which its networks are of no use elsewhere. */
import { constants } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { indexFile, listTensors, weightsFile } from '@lockstep/models/core';
import {
  makeDirectory,
  onDisk,
  type RunBase,
  type RunSettings,
  writeFileAtomically,
} from '@lockstep/shared';
import type { ExportedRun } from './exported-run.ts';

/**
 * Copies each base that is not from the hub to `bases/NAME` of an export, as a folder that
 * `--init-from` takes. Returns the entry of export.json that says where the bases are.
 *
 * @example
 * await exportBases('export', run);
 * // { bases: { backbone: { sha256: '9f2c...', from: 'bases/backbone' } } }
 */
export async function exportBases(
  directory: string,
  { bases, recipe }: RunSettings,
): Promise<Pick<ExportedRun, 'bases'>> {
  if (bases === undefined) return {};
  const entries = Object.entries(bases);
  for (const [name, base] of entries) {
    if (base.source !== undefined) continue;
    const folder = join(directory, 'bases', name);
    await copyBase(base, folder);
    // With several bases, the run does not say whose it is. export.json has it in any case.
    const config = entries.length === 1 ? recipe.given?.base?.config : undefined;
    if (config !== undefined)
      await writeFileAtomically(
        join(folder, 'config.json'),
        `${JSON.stringify(config, undefined, 2)}\n`,
      );
  }
  return {
    bases: Object.fromEntries(
      entries.map(([name, { sha256, source }]) => [
        name,
        { sha256, from: source ?? `bases/${name}` },
      ]),
    ),
  };
}

async function copyBase({ files }: RunBase, folder: string): Promise<void> {
  const map: Record<string, string> = {};
  for (const { name, path } of files) {
    const target = join(folder, files.length === 1 ? weightsFile : name);
    await makeDirectory(dirname(target));
    // File systems that can share the blocks of two files do so.
    await onDisk(target, () => copyFile(path, target, constants.COPYFILE_FICLONE));
    if (files.length > 1) for (const tensor of await listTensors(path)) map[tensor.name] = name;
  }
  if (files.length > 1)
    await writeFileAtomically(
      join(folder, indexFile),
      `${JSON.stringify({ metadata: {}, weight_map: map }, undefined, 2)}\n`,
    );
}
