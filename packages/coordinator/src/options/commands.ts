/** The commands of the coordinator. `main.ts` loads their code. */
import { LockstepError } from '@lockstep/shared';

export const commandPurposes = {
  train: 'Train a model. The command can be left out',
  inspect: 'Show what is understood of a data set, and some samples',
  sample: 'Generate images or texts with a trained model',
  predict: 'Predict for new rows or images with a trained model',
  evaluate: 'Score the images that a trained model generates',
  export: 'Write a trained model and a web page that uses it',
  watch: 'Show runs in a browser, and compare them',
  recipe: 'Print a built-in recipe as a file to change',
  doctor: 'Check what this machine can train with',
  plan: 'Estimate how fast a number of GPUs can train',
  keys: 'Make keys, so that only your workers can join a run',
  slurm: 'Run as a task of a Slurm job',
  chaos: 'Kill and delay workers of a run, to test that it trains on',
} as const;

/** Runs a command with the words after its name, and resolves with the exit code. */
export type Command = (argv: readonly string[]) => Promise<number>;

/** Runs the command that the first word names, or `train` if that is a flag. */
export function runCommand(commands: Readonly<Record<keyof typeof commandPurposes, Command>>, argv: readonly string[]): Promise<number> {
  const [word, ...rest] = argv;
  if (word === undefined || word.startsWith('-')) return commands.train(argv);
  if (Object.hasOwn(commands, word)) return commands[word as keyof typeof commands](rest);
  const names = Object.keys(commandPurposes).join(', ');
  throw new LockstepError('usage', `There is no command '${word.slice(0, 64)}'. Commands are ${names}. See coordinator --help.`);
}
