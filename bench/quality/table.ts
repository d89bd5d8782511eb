/**
 * What docs/benchmarks/quality.md says of the runs in bench/quality/results.json: recipe by score,
 * over seeds. Pure: text from figures.
 */

/** The classifier that told which digit an image shows. */
export interface Judge {
  /** Share of the test split's digits that the classifier tells right, from 0 to 1. */
  readonly accuracy: number;
  readonly weightsSha256: string;
}

/** The name of the row for training images, which has no seed, steps or weights. */
export const realDigits = 'real digits';

export interface Scored {
  readonly recipe: string;
  readonly seed: number;
  readonly steps: number;
  readonly images: number;
  readonly backend: string;
  /** SHA-256 hashes of the trained weights, by network. */
  readonly weightsSha256: Readonly<Record<string, string>>;
  readonly judge: Judge;
  /** The machine that trained, in words: its hardware, then after a semicolon its software. */
  readonly machine: string;
  /** Day of the run, as 2026-12-31. */
  readonly day: string;
  /** Scores of the drawn images, by name, from evaluation.json. */
  readonly scores: Readonly<Record<string, number>>;
  /**
   * Metrics of the run's last evaluations, by name, from evaluations.jsonl; empty for a recipe
   * without evaluations.
   */
  readonly evaluations: Readonly<Record<string, number>>;
}

const columns: readonly {
  readonly title: string;
  readonly digits: number;
  readonly value: (run: Scored) => number | undefined;
}[] = [
  { title: 'Parzen, nats', digits: 1, value: ({ scores }) => scores['Parzen log-likelihood'] },
  { title: 'Frechet distance', digits: 2, value: ({ scores }) => scores['Frechet distance'] },
  { title: 'Precision', digits: 3, value: ({ scores }) => scores['Precision'] },
  { title: 'Recall', digits: 3, value: ({ scores }) => scores['Recall'] },
  { title: 'Inception-style', digits: 2, value: ({ scores }) => scores['Inception-style score'] },
  { title: 'Rarest digit, %', digits: 1, value: ({ scores }) => percent(scores, Math.min) },
  { title: 'Commonest digit, %', digits: 1, value: ({ scores }) => percent(scores, Math.max) },
  {
    title: 'Closer to training',
    digits: 2,
    value: ({ scores }) => scores['Closer to training than to test'],
  },
  {
    title: 'SSIM of pairs',
    digits: 3,
    value: ({ scores }) => scores['Similarity of pairs (SSIM)'],
  },
];

function percent(
  scores: Scored['scores'],
  pick: (...values: number[]) => number,
): number | undefined {
  const shares = Object.entries(scores).flatMap(([name, share]) =>
    name.startsWith('Class ') ? [100 * share] : [],
  );
  return shares.length === 0 ? undefined : pick(...shares);
}

/**
 * Merges scored runs: all of `before`, with those of `now` in the place of equal recipes and seeds.
 * In the order of `recipes`, then of seeds.
 */
export function merge(
  before: readonly Scored[],
  now: readonly Scored[],
  recipes: readonly string[],
): Scored[] {
  const isNew = ({ recipe, seed }: Scored): boolean =>
    now.some((run) => run.recipe === recipe && run.seed === seed);
  return [...before.filter((run) => !isNew(run)), ...now].toSorted(
    (a, b) => recipes.indexOf(a.recipe) - recipes.indexOf(b.recipe) || a.seed - b.seed,
  );
}

/** Notes under the table: which classifier, backends, machines and days its figures come from. */
export function notesOf(runs: readonly Scored[]): string {
  const judges = new Map(runs.map(({ judge }) => [judge.weightsSha256, judge]));
  // The software, which may be another one for each run, is in quality.json.
  const places = new Set(
    runs
      .filter(({ steps }) => steps > 0)
      .map(({ backend, machine }) => `${backend} on ${machine.split(';')[0]}`),
  );
  const days = runs.map(({ day }) => day).toSorted();
  const when = days[0] === days.at(-1) ? `on ${days[0]}` : `from ${days[0]} to ${days.at(-1)}`;
  return [
    ...[...judges.values()].map(
      ({ accuracy, weightsSha256 }) =>
        `The classifier tells ${(100 * accuracy).toFixed(2)} % of the test split's digits; the SHA-256 of its weights is ${weightsSha256}.`,
    ),
    `Trained ${when}: ${[...places].join('; ')}.`,
  ].join('\n');
}

/**
 * The table in Markdown, one row for each recipe, in the order of `runs`: means over its seeds, and
 * their standard deviation if there are several.
 */
export function tableOf(runs: readonly Scored[]): string {
  const byRecipe = new Map<string, Scored[]>();
  for (const run of runs) byRecipe.set(run.recipe, [...(byRecipe.get(run.recipe) ?? []), run]);
  const head = ['Recipe', 'Seeds', 'Images', ...columns.map(({ title }) => title)];
  const rows = [...byRecipe].map(([recipe, of]) => [
    recipe,
    ...(of[0]!.steps === 0
      ? ['', '']
      : [of.map(({ seed }) => seed).join(', '), of[0]!.images.toLocaleString('en-US')]),
    ...columns.map(({ value, digits }) => spread(of.map(value), digits)),
  ]);
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}

function spread(values: readonly (number | undefined)[], digits: number): string {
  const known = values.filter((value) => value !== undefined);
  if (known.length === 0) return '';
  const mean = known.reduce((sum, value) => sum + value, 0) / known.length;
  if (known.length === 1) return mean.toFixed(digits);
  const variance = known.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (known.length - 1);
  return `${mean.toFixed(digits)} &plusmn; ${Math.sqrt(variance).toFixed(digits)}`;
}
