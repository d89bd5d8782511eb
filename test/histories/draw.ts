/** Draws a history: a run, and the commands that somebody types for it one after the other. Pure. */
import { createRandom, type Random } from '../simulation/random.ts';
import type { RecipeFeatures } from './tiny-run.ts';

export interface Command {
  /** What happens to the directory first. `restore`: it is lost, and the mirror is all that is left. */
  readonly before?: 'rename' | 'restore' | 'trial in a copy' | 'older directory' | undefined;
  /** The command line of an earlier command, counted back, in place of the next three fields. */
  readonly repeats?: number | undefined;
  /** Chooses the checkpoint for `--step`. */
  readonly back?: number | undefined;
  readonly addedSteps?: number | undefined;
  readonly flags?: readonly string[];
  readonly end?: { readonly by: 'Ctrl-C' | 'kill'; readonly afterSteps: number } | undefined;
  readonly isDiskFull?: boolean;
}

export interface History extends RecipeFeatures {
  readonly flags: readonly string[];
  readonly isPrivate: boolean;
  readonly isMirrored: boolean;
  /** The folders of the run that become links after its first command. */
  readonly linked: readonly string[];
  readonly commands: readonly Command[];
}

const plateau = "reduceOnPlateau: { metric: 'test/loss', patience: 1, factor: 0.5 }";
const rates = ['--learning-rate=0.02', '--learning-rate-factor=0.5', '--learning-rate-factor=1'];

export function drawHistory(seed: number): History {
  const random = createRandom(seed);
  const { between, chance, pick } = random;
  const isPrivate = chance(12);
  const optimizers = ['', "schedule: { kind: 'cosine', to: 0.1 }", 'average: { decay: 0.7 }'];
  return {
    isPrivate,
    isMirrored: chance(65),
    hasBatchNorm: !isPrivate && chance(25),
    optimizer: pick(isPrivate ? optimizers : [...optimizers, plateau]),
    flags: [
      `--steps=${between(13, 18)}`,
      '--checkpoint-every=2',
      '--grid-every=6',
      `--evaluate-every=${pick([3, 4])}`,
      ...pick([[], [], ['--keep=2']]),
      ...pick([[], [], ['--learning-rate=0.03']]),
      ...(isPrivate ? [] : pick([[], ['--keep-best=loss'], ['--keep-best=loss', '--patience=3']])),
    ],
    commands: [
      { end: chance(40) ? drawEnd(random) : undefined },
      ...Array.from({ length: between(2, 4) }, () => drawCommand(random)),
    ],
    linked: pick([[], [], [], ['checkpoints'], ['checkpoints'], ['checkpoints', 'set-aside']]),
  };
}

const drawEnd = ({ pick, between }: Random): Command['end'] => ({
  by: pick(['Ctrl-C', 'Ctrl-C', 'kill'] as const),
  afterSteps: pick([0, between(1, 4), between(1, 12), between(5, 12)]),
});

function drawCommand(random: Random): Command {
  const { below, chance, pick } = random;
  const maybe = <T>(percent: number, value: T): T | undefined =>
    chance(percent) ? value : undefined;
  return {
    before: maybe(55, pick(['rename', 'restore', 'trial in a copy', 'older directory'] as const)),
    repeats: maybe(30, pick([1, 1, 2])),
    back: maybe(55, below(100)),
    addedSteps: maybe(40, pick([3, 5, 8, -3, -6])),
    flags: [
      maybe(45, pick(rates)),
      maybe(20, pick(['--topology=star', '--topology=mesh'])),
      maybe(15, '--workers=2'),
      maybe(4, '--seed=7'),
    ].filter((flag) => flag !== undefined),
    end: maybe(60, drawEnd(random)),
    isDiskFull: chance(20),
  };
}
