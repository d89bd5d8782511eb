/** Exports a run for TensorFlow.js: the model, and a page that runs it in a browser. */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { recipeModules } from '@lockstep/models/core';
import {
  type BaseSpec,
  conditionOf,
  exists,
  hashWithArguments,
  imageInput,
  invalidRecipe,
  LockstepError,
  type Logger,
  onDisk,
  pictureGenerator,
  shellWord,
  system,
  textGenerator,
  type Tf,
  tokenizerName,
  translationsOf,
  writeFileAtomically,
} from '@lockstep/shared';
import { loadTensorFlow } from '@lockstep/tensorflow';
import type { ExportedRun } from './exported-run.ts';
import type { StoredRun } from '../common/stored-run.ts';
import { imageLayout } from '../image/layout.ts';
import { createSettingsChanger } from '../predict/sampling-settings.ts';
import { loadTranslator } from '../predict/translator.ts';
import { exportBases } from './export-bases.ts';
import { exportClassifier } from './export-classifier.ts';
import { fillDirectory } from './export-directory.ts';
import { classesFile, describeClasses, encodeClasses, explainClasses } from './exported-classes.ts';
import { exportedTableOf, formOf } from './exported-table.ts';
import { hasStockLayers, loadingLine, networksModule } from './loading-line.ts';
import { packageFile } from '../common/package-file.ts';

/** Files of the exported page beside index.html. */
const pageFiles = ['page.js', 'page.css', 'icon.svg', 'tfjs-backend-wasm-simd.wasm'];
const lockstepModule = 'authoring.js';
const translationWorker = 'translation-worker.js';
const recipeFile = 'recipe.js';

export async function exportForTfjs(
  directory: string,
  run: StoredRun,
  writeModel: (directory: string) => Promise<void>,
  log: Logger,
): Promise<void> {
  const classes = describeClasses(run, 'tfjs');
  const { hasPage } = await fillDirectory(directory, async (staging) => {
    if (classes !== undefined)
      await writeFileAtomically(join(staging, classesFile), encodeClasses(classes));
    await writeModel(join(staging, 'model'));
    return writeExport(staging, run);
  });
  for (const name of run.layersModels.keys())
    log.info(`Model: ${join(directory, 'model', name, 'model.json')}`);
  if (classes !== undefined) log.info(explainClasses(classes));
  log.info(
    hasPage
      ? `Page: ${join(directory, 'index.html')}, for a web server: ${system.python} -m http.server --directory ${shellWord(directory)}`
      : `${join(directory, 'export.json')} says where the bases are. There is no page: browsers cannot load them. If only losses use a base, give it onlyInTraining: true in the recipe, and the next run has a page.`,
  );
}

/** Writes what goes with a run's networks, and a web page for them if a browser can load all that they need. */
async function writeExport(
  directory: string,
  run: StoredRun,
): Promise<{ readonly hasPage: boolean }> {
  const { recipeFile: source } = run;
  if (source !== undefined) await writeRecipe(directory, source, run);
  const needsBases = Object.values<BaseSpec>(run.recipe.bases ?? {}).some(
    ({ onlyInTraining }) => onlyInTraining !== true,
  );
  const bases = needsBases ? await exportBases(directory, run.settings) : {};
  const classifier = await exportClassifier(directory, run);
  const tf = await loadTensorFlow({ backend: 'wasm' });
  const custom = run.networks
    .filter(({ manifest }) => !hasStockLayers(tf, manifest.topology))
    .map(({ name }) => name);
  const description = {
    ...(await describe(run, custom)),
    ...bases,
    ...classifier,
    ...(!needsBases && (await translationOf(tf, run))),
    ...formOf(run),
    ...(await guidanceOf(tf, run)),
    ...(await textsOf(directory, run)),
    table: exportedTableOf(run),
  };
  await writeFileAtomically(
    join(directory, 'export.json'),
    `${JSON.stringify(description, undefined, 2)}\n`,
  );
  const hasPage = bases.bases === undefined || classifier.classifies !== undefined;
  const copied = [
    ...(hasPage ? pageFiles : []),
    ...(custom.length === 0 ? [] : [networksModule]),
    ...(description.translates === undefined ? [] : [translationWorker]),
  ];
  if (source !== undefined && copied.length > 0) copied.push(lockstepModule);
  const built = packageFile('dist/export/page');
  for (const name of copied) await copy(join(built, name), join(directory, name));
  if (hasPage) await copy(join(built, 'page.html'), join(directory, 'index.html'));
  return { hasPage };
}

/**
 * Copies the tokenizer of a run that writes text, if it has one. Returns its entry for export.json.
 */
async function textsOf(
  directory: string,
  { path, recipe }: StoredRun,
): Promise<Pick<ExportedRun, 'texts'>> {
  if (textGenerator(recipe) === undefined) return {};
  const source = join(path, tokenizerName);
  if (!(await exists(source))) return { texts: {} };
  await copy(source, join(directory, tokenizerName));
  return { texts: { tokenizer: tokenizerName } };
}

/** Returns the entry for export.json of a run that translates images. */
async function translationOf(tf: Tf, run: StoredRun): Promise<Pick<ExportedRun, 'translates'>> {
  const sizeSteps: (number | null)[] = [];
  const directions = [];
  for (const translation of translationsOf(run.recipe)) {
    const { sizeStep = null, size, measure, dispose } = await loadTranslator(tf, run, translation);
    sizeSteps.push(sizeStep);
    directions.push({ size, footprint: await measure().finally(dispose) });
  }
  const isCropped = directions[0]?.size?.isCropped ?? true;
  return sizeSteps.length === 0 ? {} : { translates: { sizeSteps, isCropped, directions } };
}

/** Returns the entry for export.json of a model whose page can offer the setting `guidance`. */
async function guidanceOf(tf: Tf, run: StoredRun): Promise<Pick<ExportedRun, 'guidance'>> {
  const guidance = run.settings.recipe.given?.settings['guidance'];
  if (typeof guidance !== 'number' || pictureGenerator(run.recipe) === undefined) return {};
  // The built-in recipes guide towards a class or a caption.
  if (run.recipeFile === undefined)
    return conditionOf(run.recipe).classes?.classes === 1 ? {} : { guidance };
  try {
    (await createSettingsChanger(tf, run)({ guidance: guidance / 2 || 1 })).dispose();
    return { guidance };
  } catch (error) {
    if (error instanceof LockstepError) return {};
    throw error;
  }
}

function copy(source: string, target: string): Promise<void> {
  return onDisk(target, () => copyFile(source, target));
}

async function writeRecipe(directory: string, source: string, run: StoredRun): Promise<void> {
  const { texts, hash } = await recipeModules(source, recipeFile, `./${lockstepModule}`);
  const { given } = run.settings.recipe;
  if ((given === undefined ? hash : hashWithArguments(hash, given)) !== run.settings.recipe.hash)
    throw invalidRecipe(`${source} has changed during the export: export again.`);
  for (const [name, text] of texts) await writeFileAtomically(join(directory, name), text);
}

/** `custom`: the networks with layers that TensorFlow.js lacks. */
async function describe(run: StoredRun, custom: readonly string[]): Promise<ExportedRun> {
  const { recipe } = run;
  const { given } = run.settings.recipe;
  const fileOf = (name: string): string =>
    `model/${run.layersModels.has(`${name}-average`) ? `${name}-average` : name}/model.json`;
  return {
    runId: run.runId,
    recipe: recipe.name,
    ...(given === undefined ? {} : { given }),
    ...(run.recipeFile === undefined ? {} : { recipeFile }),
    step: run.step,
    seed: run.settings.seed,
    weightsSha256: (await run.hashWeights()).weightsSha256,
    networks: Object.fromEntries(run.networks.map(({ name }) => [name, fileOf(name)])),
    loading: Object.fromEntries(
      run.networks.map(({ name }) => [
        name,
        loadingLine(name, fileOf(name), !custom.includes(name)),
      ]),
    ),
    ...imagesOf(run),
  };
}

function imagesOf(run: StoredRun): Pick<ExportedRun, 'pictures'> {
  const { recipe } = run;
  if (pictureGenerator(recipe) === undefined || imageInput(recipe) === undefined) return {};
  const { shape, range } = imageLayout(run, 1);
  return { pictures: { shape, range } };
}
