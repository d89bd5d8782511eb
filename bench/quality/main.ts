/**
 * `npm run quality`: trains recipes with several seeds and scores what they draw. Each run's scores
 * go into bench/quality/results.json as soon as they are known, and docs/benchmarks/quality.md gets
 * the table of all of them. Nothing that is done is done again: it can be stopped and started at
 * any time.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { describeMachine, machineLine } from '../machine.ts';
import { replaceBlock } from '../document.ts';
import { bins, root } from '../../test/support/harness.ts';
import { scoreRealDigits } from './real-digits.ts';
import { type Judge, merge, notesOf, realDigits, type Scored, tableOf } from './table.ts';

const { values: options } = parseArgs({
  options: {
    recipes: {
      type: 'string',
      default:
        'conv-gan,aae,gan,gan-seed,dense-gan,conditional-gan,vae,diffusion,flow,dcgan,wgan-gp',
    },
    seeds: { type: 'string', default: '1,2,3' },
    /**
     * Number of epochs in place of each recipe's own: for a short look, which is printed and not
     * kept.
     */
    epochs: { type: 'string' },
    directory: { type: 'string', default: join(root, 'runs', 'quality') },
  },
});
const workers = ['--workers', '2', '--spawn', '--metrics-port', '0', '--bind', 'tcp://127.0.0.1:0'];

/** Runs the coordinator's program; if it fails, ends this process with its exit code. */
function coordinator(args: readonly string[]): void {
  console.log(`coordinator ${args.join(' ')}`);
  const { status } = spawnSync(process.execPath, [bins.coordinator, ...args], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

const today = (): string => new Date().toISOString().slice(0, 10);

const readJson = async <T>(path: string): Promise<T> =>
  JSON.parse(await readFile(path, 'utf8')) as T;

/** Trains a recipe to its end, unless that was done before, and returns the run's directory. */
function train(recipe: string, seed: number): string {
  const path = join(
    options.directory,
    `${recipe}-${seed}${options.epochs === undefined ? '' : `-${options.epochs}-epochs`}`,
  );
  if (existsSync(join(path, 'summary.json'))) return path;
  const evaluating =
    builtInRecipe(recipe).evaluations === undefined ? [] : ['--evaluate-every', '0'];
  const length =
    options.epochs === undefined || recipe === 'classifier' ? [] : ['--epochs', options.epochs];
  // One judge for all, whichever machine a part of the table is made on: the bits of `tensorflow`
  // depend on the processor, those of `wasm` do not.
  const backend = recipe === 'classifier' ? ['--backend', 'wasm'] : [];
  const run = ['--run-dir', path, '--resume'];
  coordinator([
    '--recipe',
    recipe,
    '--seed',
    String(seed),
    ...workers,
    ...evaluating,
    ...length,
    ...backend,
    ...run,
  ]);
  return path;
}

/** Metrics of the run's last evaluation on the test split, by name. */
async function evaluationsOf(path: string): Promise<Readonly<Record<string, number>>> {
  const file = join(path, 'evaluations.jsonl');
  if (!existsSync(file)) return {};
  const lines = (await readFile(file, 'utf8')).trimEnd().split('\n');
  const found = lines.map(
    (line) => JSON.parse(line) as { split: string; metrics: Record<string, number> },
  );
  return found.findLast(({ split }) => split === 'test')?.metrics ?? {};
}

interface Summary {
  readonly steps: number;
  readonly images: number;
  readonly backend: string;
  readonly weightsSha256: Readonly<Record<string, string>>;
}

async function score(path: string, recipe: string, seed: number): Promise<Scored> {
  const to = join(path, 'quality');
  if (!existsSync(join(to, 'report.html')))
    coordinator(['evaluate', '--run-dir', path, '--classifier', classifier, '--to', to]);
  const { scores } = await readJson<{ scores: { name: string; value: number }[] }>(
    join(to, 'evaluation.json'),
  );
  const { steps, images, backend, weightsSha256 } = await readJson<Summary>(
    join(path, 'summary.json'),
  );
  return {
    recipe,
    seed,
    steps,
    images,
    backend,
    weightsSha256,
    judge,
    machine,
    day: today(),
    scores: Object.fromEntries(scores.map(({ name, value }) => [name, value])),
    evaluations: await evaluationsOf(path),
  };
}

const data = join(root, 'bench/quality/results.json');
const document = join(root, 'docs/benchmarks/quality.md');

/**
 * Adds scored runs to those in bench/quality/results.json, and writes the table of all into
 * docs/benchmarks/quality.md.
 */
async function publish(runs: readonly Scored[]): Promise<void> {
  const all = merge(await readJson<Scored[]>(data), runs, [realDigits, ...recipeNames]);
  await writeFile(data, `${JSON.stringify(all, null, 2)}\n`);
  await writeFile(
    document,
    replaceBlock(await readFile(document, 'utf8'), 'quality', `${tableOf(all)}\n\n${notesOf(all)}`),
  );
}

const machine = machineLine(describeMachine());
const classifier = train('classifier', 1);
const judge: Judge = {
  accuracy: (await evaluationsOf(classifier))['accuracy']!,
  weightsSha256: (await readJson<Summary>(join(classifier, 'summary.json'))).weightsSha256[
    'classifier'
  ]!,
};
/**
 * Runs that were scored before, on this machine or another, by a classifier of equal weights: such
 * judges say the same.
 */
const known =
  options.epochs === undefined
    ? (await readJson<Scored[]>(data)).filter(
        (run) => run.judge.weightsSha256 === judge.weightsSha256,
      )
    : [];
const scored: Scored[] = [];
if (options.epochs === undefined && known.every(({ recipe }) => recipe !== realDigits)) {
  const untrained = {
    seed: 0,
    steps: 0,
    images: 0,
    backend: '',
    weightsSha256: {},
    evaluations: {},
  };
  const scores = await scoreRealDigits(classifier);
  scored.push({ recipe: realDigits, ...untrained, judge, machine, day: today(), scores });
  await publish(scored);
}
// Seed by seed: whoever stops half-way has something of every recipe.
for (const seed of options.seeds.split(',').map(Number))
  for (const recipe of options.recipes.split(',')) {
    if (known.some((run) => run.recipe === recipe && run.seed === seed)) continue;
    scored.push(await score(train(recipe, seed), recipe, seed));
    if (options.epochs === undefined) await publish(scored);
  }
console.log(tableOf([...known, ...scored]));
