/**
 * A network as files that `tf.loadLayersModel` reads: `model.json`, `weights.bin`, and `state.bin`
 * if it has state.
 */
import { cp, readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  elementCount,
  type Layout,
  littleEndianBytes,
  makeDirectory,
  type Manifest,
  writeDirectoryAtomically,
} from '@lockstep/shared';
import { effectiveWeights } from '../../training/arithmetic/spectral.ts';
import { roleOf } from './file-table.ts';

/**
 * Writes or replaces a network's TF.js model in `directory`. Throws `disk`; the old export is then
 * as it was. Other files there stay, such as a model that somebody has converted. Returns the
 * files that it has written.
 */
export async function exportNetwork(
  directory: string,
  manifest: Manifest,
  weights: Float32Array,
  state?: Float32Array,
): Promise<ReadonlyMap<string, Uint8Array>> {
  await makeDirectory(dirname(directory));
  const complete = async (next: string): Promise<void> => {
    for (const name of await readdir(directory).catch(() => []))
      if (roleOf(`model/network/${name}`) === undefined)
        await cp(join(directory, name), join(next, name), {
          recursive: true,
          preserveTimestamps: true,
        });
  };
  const files = filesOf(manifest, weights, state);
  await writeDirectoryAtomically(directory, files, { complete });
  return files;
}

export async function holdsFiles(
  directory: string,
  files: ReadonlyMap<string, Uint8Array>,
): Promise<boolean> {
  for (const [name, content] of files) {
    // A file that cannot be read is written again, and an error is reported then.
    const found = await readFile(join(directory, name)).catch(() => undefined);
    if (found?.equals(content) !== true) return false;
  }
  return true;
}

export function filesOf(
  manifest: Manifest,
  weights: Float32Array,
  state: Float32Array | undefined,
): Map<string, Uint8Array> {
  const groups = [
    {
      file: 'weights.bin',
      ...appendConstants(manifest, effectiveWeights(manifest, weights, state), state),
    },
  ];
  const averages = averagesOf(manifest);
  if (averages.length > 0 && !hasOnlyConstants(manifest))
    groups.push({
      file: 'state.bin',
      layout: averages,
      flat: (state ?? new Float32Array(0)).subarray(0, averages.length),
    });
  for (const { layout, flat } of groups) checkLayout(layout, flat);
  const model = {
    format: 'layers-model',
    generatedBy: 'Lockstep',
    convertedBy: null,
    modelTopology: manifest.topology,
    ...(manifest.data === undefined ? {} : { userDefinedMetadata: { data: manifest.data } }),
    weightsManifest: groups.map(({ file, layout }) => ({
      paths: [file],
      weights: layout.parameters.map(({ name, shape }) => ({ name, shape, dtype: 'float32' })),
    })),
  };
  return new Map([
    ...groups.map(({ file, flat }) => [file, littleEndianBytes(flat)] as const),
    ['model.json', Buffer.from(`${JSON.stringify(model, undefined, 2)}\n`)],
  ]);
}

/** Whether all of a network's state is frozen weights whose values its recipe gives. */
function hasOnlyConstants({ state }: Manifest): boolean {
  return state?.parameters.every(({ initializer }) => initializer.kind === 'values') ?? false;
}

/**
 * The content of weights.bin. Constants follow the trained weights there, if the network has no
 * other state: programs load the default GAN's generator from that one file.
 */
export function appendConstants(
  manifest: Manifest,
  weights: Float32Array,
  state: Float32Array | undefined,
): { readonly layout: Layout; readonly flat: Float32Array } {
  if (state === undefined || !hasOnlyConstants(manifest))
    return { layout: manifest, flat: weights };
  const flat = new Float32Array(weights.length + state.length);
  flat.set(weights);
  flat.set(state, weights.length);
  const constants = manifest.state!.parameters.map((each) => ({
    ...each,
    offset: manifest.length + each.offset,
  }));
  return {
    layout: { parameters: [...manifest.parameters, ...constants], length: flat.length },
    flat,
  };
}

/**
 * The exported part of a network's state: not the vectors of spectral normalization, which come
 * last and which TF.js lacks.
 */
function averagesOf({ state }: Manifest): Layout {
  const parameters = (state?.parameters ?? []).filter(({ normalizes }) => normalizes === undefined);
  return {
    parameters,
    length: parameters.reduce((sum, { shape }) => sum + elementCount(shape), 0),
  };
}

/**
 * Throws if the weights are not in the manifest's order, without gaps: TF.js reads each file in
 * that way.
 */
function checkLayout(manifest: Layout, weights: Float32Array): void {
  let offset = 0;
  for (const { name, shape, offset: found } of manifest.parameters) {
    if (found !== offset)
      throw new Error(`${name} is at offset ${found} of the weight buffer, expected ${offset}`);
    offset += elementCount(shape);
  }
  if (offset !== manifest.length || offset !== weights.length) {
    throw new Error(
      `the sizes of the exported network disagree: its parameters have ${offset} elements, its manifest ${manifest.length}, and its weights ${weights.length}`,
    );
  }
}
