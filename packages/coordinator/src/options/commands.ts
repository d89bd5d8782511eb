/** The commands of the coordinator. `main.ts` loads their code. */

export const commandPurposes = {
  train: 'Train a model. The command can be left out',
  inspect: "Show how a data set is read, some samples, and a run's weights",
  sample: 'Generate images, texts, tables, music, sound or video',
  predict: 'Predict for new rows or images with a trained model',
  evaluate: 'Score a model on held-out data, and what it generates',
  export: 'Write a trained model and a web page that uses it',
  status: "Show a run's progress and checkpoints",
  checkpoint: 'Ask a run in progress to write a checkpoint',
  watch: 'Show runs in a browser, and compare them',
  recipe: 'List the built-in recipes, or print one as a file to change',
  doctor: 'Check what this machine can train with',
  plan: 'Estimate how fast a number of GPUs can train',
  keys: 'Make keys, so that only your workers can join a run',
  slurm: 'Run as a task of a Slurm job',
  chaos: 'Kill and delay workers of a run, to test its fault tolerance',
} as const;
