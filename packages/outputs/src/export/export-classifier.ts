/** Collects the settings with which the exported page classifies images. */
import { join } from 'node:path';
import { readBaseWeights } from '@lockstep/models/core';
import {
  type BaseSpec,
  dataInputs,
  littleEndianBytes,
  makeDirectory,
  writeFileAtomically,
} from '@lockstep/shared';
import type { ExportedRun } from './exported-run.ts';
import { classNames } from '../image/class-names.ts';
import { isCroppedIn } from '../predict/preparation.ts';
import type { StoredRun } from '../common/stored-run.ts';

type Classifies = NonNullable<ExportedRun['classifies']>;

/**
 * The size of the largest base that a page loads: WebAssembly has 4 GB, and a base is in memory
 * twice, as float32.
 */
const mostBaseBytes = 2 ** 29;

/**
 * Writes the weights of a classifier's bases for the page. Returns the entry of export.json, or
 * none if the run is no such classifier.
 */
export async function exportClassifier(
  directory: string,
  run: StoredRun,
): Promise<Pick<ExportedRun, 'classifies'>> {
  const { recipe, settings } = run;
  const spec = dataInputs(recipe).find(({ name }) => name === recipe.describe?.input)?.spec;
  const isOfImages =
    spec !== undefined &&
    'range' in spec &&
    spec.shape.length === 3 &&
    [1, 3].includes(spec.shape[2]!);
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const frozen = Object.entries(settings.bases ?? {}).filter(
    ([name]) => specs[name]!.onlyInTraining !== true,
  );
  const bytes = frozen.flatMap(([, { files }]) => files).reduce((sum, file) => sum + file.bytes, 0);
  if (!isOfImages || recipe.generate !== undefined || bytes > mostBaseBytes) return {};
  const bases: Record<string, Classifies['bases'][string]> = {};
  for (const [name, base] of frozen) {
    const weights = Object.entries(await readBaseWeights(name, base, specs[name]));
    const file = `bases/${name}.bin`;
    await makeDirectory(join(directory, 'bases'));
    await writeFileAtomically(
      join(directory, file),
      Buffer.concat(weights.map(([, { values }]) => littleEndianBytes(values))),
    );
    bases[name] = {
      file,
      shapes: Object.fromEntries(weights.map(([weight, { shape }]) => [weight, shape])),
    };
  }
  const isCropped = isCroppedIn(run);
  return {
    classifies: {
      shape: spec.shape,
      range: spec.range,
      isCropped,
      names: classNames(recipe),
      bases,
    },
  };
}
