/**
 * Every option of the coordinator. config.json has the same names. `resolve-options.ts` finds
 * contradictions between options.
 */
import {
  address,
  backendChoices,
  carrierChoices,
  choice,
  encryptionChoices,
  filePath,
  listOf,
  logLevels,
  meshPort,
  stopTimeout,
  matching,
  maximumShardsOption,
  type OptionSpec,
  mostQualityImages,
  orderedMetric,
  real,
  seconds,
  settingOptions,
  stepsOrEpoch,
  stepsOrTime,
  tableOptions,
  text,
  truth,
  type ValuesOf,
  whole,
} from '@lockstep/shared';
import { defaultRecipes } from '@lockstep/models/core';
import { gpuList } from './gpu-list.ts';

export type OptionGroup =
  | 'model'
  | 'workers'
  | 'start'
  | 'progress'
  | 'arithmetic'
  | 'privacy'
  | 'speed';

export interface GroupedOption extends OptionSpec {
  /** The section of --help that shows the option. */
  readonly group: OptionGroup;
}

/** Options that name a source of other options: a resumed run, or a config file. */
export const sourceTable = {
  resume: {
    group: 'start',
    describe:
      'Continue the run in --run-dir, or the newest in runs/. If there is none, a new run starts',
    check: truth,
  },
  step: {
    group: 'start',
    describe:
      'With --resume: go back to the checkpoint of this step, and set later ones aside. The same command does so only once',
    check: whole(0, 2 ** 31),
  },
  attempt: {
    group: 'start',
    defaultDescription: '1',
    describe:
      'With --step: a new number goes back once more, to the same step with the same changes',
    check: whole(1, 1e6),
  },
  config: {
    group: 'start',
    describe:
      'Take options from the config.json of a run. Other flags override it, and --set adds to its settings',
    placeholder: 'FILE',
    check: filePath,
  },
} as const satisfies Record<string, GroupedOption>;

/**
 * When the model draws a grid of images, without --grid-every. The early ones come within
 * seconds, while somebody watches. After the first hundred, each doubling of the run's age has fifty.
 */
export const defaultPreviews = {
  gridEverySteps: 250,
  earlyGrids: [10, 50],
  gridsThinFromStep: 25_000,
} as const;

// `seed` and `wire` keep their places in config.json.
const { seed, wire, ...otherSettingOptions } = settingOptions;

/**
 * Options on which the numbers of a run depend. One that workers or the update need is declared in
 * `shared/src/protocol/setting-table.ts`.
 */
const fixedTable = {
  set: {
    group: 'model',
    describe: 'Settings of the recipe, such as --set width=64 dropout=0.1',
    placeholder: 'NAME=VALUE ...',
    check: listOf(text),
  },
  scheduleSteps: {
    group: 'model',
    describe:
      "Length of the learning rate schedules in steps. By default, the run's length when it began",
    isHidden: true,
    check: whole(1, 2 ** 31),
  },
  plannedSteps: {
    group: 'model',
    describe:
      "Length in steps for which evaluation intervals and privacy noise are chosen. By default, the run's length when it began",
    isHidden: true,
    check: whole(1, 2 ** 31),
  },
  batchSize: {
    group: 'model',
    defaultDescription: "the recipe's, which may be larger on GPUs",
    describe: 'Global batch size: the samples of a step, which all workers share',
    check: whole(1, 2 ** 20),
  },
  shards: {
    group: 'model',
    defaultDescription:
      "on GPUs by the recipe's size of a shard; else one for each 64 samples, from 4 to 64",
    describe:
      'Number of micro-batches (shards) into which each batch is split. One worker may compute several; workers beyond this number are spares',
    check: whole(1, maximumShardsOption),
  },
  seed,
  initOptimizer: {
    group: 'start',
    describe: "With --init-from RUN: also load the state of its optimizers, such as Adam's moments",
    check: truth,
  },
  learningRate: {
    group: 'model',
    defaultDescription: "the recipe's, which may be higher on GPUs",
    describe: 'Learning rate of all networks. With --resume, it holds from that step on',
    check: real(1e-12, 1e3),
  },
  learningRateFactor: {
    group: 'model',
    describe:
      "Multiplies each network's initial learning rate, such as by 0.5. With --resume, it holds from that step on, and 1 restores the initial rates",
    check: real(1e-9, 1e3),
  },
  pictureSize: {
    group: 'model',
    defaultDescription: "the recipe's, or one that fits the images",
    describe:
      'Size to scale the images of a folder to: 64 crops the middle of each to a square, 64x48 keeps all of it',
    placeholder: 'SIZE',
    check: matching(
      /^[1-9]\d{0,3}(x[1-9]\d{0,3})?$/,
      'the side of a square, such as 64, or WIDTHxHEIGHT, such as 64x48',
    ),
  },
  fields: {
    group: 'model',
    defaultDescription: 'fields of the same name',
    describe:
      "Map the data's fields to the recipe's inputs: image=x,label=y reads x as image and y as label",
    placeholder: 'INPUT=FIELD,...',
    check: matching(
      /^[^=,]+=[^=,]+(,[^=,]+=[^=,]+)*$/,
      'NAME=FIELD, or several with commas between them, such as image=x,label=y',
    ),
  },
  target: {
    group: 'model',
    defaultDescription: 'one with a usual name, or the last',
    describe: 'Column of a table to predict',
    placeholder: 'COLUMN',
    check: text,
  },
  columns: { group: 'model', ...tableOptions.columns },
  encoding: { group: 'model', ...tableOptions.encoding },
  sheet: { group: 'model', ...tableOptions.sheet },
  decimal: { group: 'model', ...tableOptions.decimal },
  tokenizer: {
    group: 'model',
    defaultDescription: 'each byte is a token',
    describe:
      'Tokenizer for text: a tokenizer.json of Hugging Face, a folder with one, or a model there (hf:distilbert/distilgpt2)',
    check: filePath,
  },
  include: {
    group: 'model',
    defaultDescription: 'what looks like data',
    describe: "The only files or folders below --data that are read, such as 'images,*.csv'",
    placeholder: 'PATTERN,...',
    check: text,
  },
  exclude: {
    group: 'model',
    describe: "Files or folders below --data that are not read, such as 'masks,*.gif'",
    placeholder: 'PATTERN,...',
    check: text,
  },
  skipUnusable: {
    group: 'model',
    describe: 'Leave out damaged images and media even if they are more than 5 % of the files',
    check: truth,
  },
  splits: {
    group: 'model',
    defaultDescription: 'by the names of folders, lists and columns',
    describe:
      'Which files are held out: train=A,test=B with folders or lists of names, [FILE:]COLUMN, or none',
    placeholder: 'SOURCE',
    check: text,
  },
  labels: {
    group: 'model',
    defaultDescription: 'what is found',
    describe:
      'Where the classes of images come from: folders, subfolders, names, [FILE:]COLUMN, an array, or none',
    placeholder: 'SOURCE',
    check: text,
  },
  captions: {
    group: 'model',
    defaultDescription: 'what is found',
    describe:
      "Where the captions of images come from: [FILE:]COLUMN, files such as '*.txt', names, or none",
    placeholder: 'SOURCE',
    check: text,
  },
  holdOut: {
    group: 'model',
    defaultDescription: "the data's own test split, or the last tenth of a text",
    describe:
      'Test split: the share of the samples that is kept for evaluations and not trained on, such as 0.1',
    check: real(1e-6, 0.999999),
  },
  validation: {
    group: 'model',
    defaultDescription: '0.1 to 0.2 for a table, without --steps and --epochs',
    describe:
      'Validation split: the share of the training rows that is set aside to choose the best model and stop early (0: none)',
    check: real(0, 0.9),
  },
  groupBy: {
    group: 'model',
    defaultDescription: 'what is found',
    describe:
      'Group split: samples with the same value stay in one split. Takes a column, prompt for chats, folder[:N] or name[:N] for files, or none',
    placeholder: 'SOURCE',
    check: text,
  },
  ...otherSettingOptions,
  allowMixedNumerics: {
    group: 'arithmetic',
    describe:
      'Accept workers whose results are not bit-identical, such as other GPU models. The same seed may then give other weights',
    check: truth,
  },
  wire,
  epsilon: {
    group: 'privacy',
    defaultDescription: 'no privacy',
    describe:
      'Train with differential privacy (DP-SGD), and spend this budget in the whole run, such as 3. Less is more private',
    check: real(0.01, 50),
  },
  delta: {
    group: 'privacy',
    defaultDescription: '1e-5, or less from 100,000 samples on',
    describe:
      'With --epsilon: the delta of differential privacy. It must be below one over the number of samples',
    check: real(1e-15, 0.1),
  },
  maxGradNorm: {
    group: 'privacy',
    defaultDescription: '1',
    describe: "With --epsilon: L2 norm to which each sample's gradient is clipped",
    check: real(1e-6, 1e6),
  },
} as const satisfies Record<string, GroupedOption>;

/**
 * Options that a resumed run can change. Recipe, data and weights may have moved, but must have the
 * same hashes.
 */
const changeableTable = {
  workers: {
    group: 'workers',
    defaultDescription: '1, or as many as --spawn starts',
    describe: 'Start training when this many workers have joined',
    check: whole(1, 1024),
  },
  spawn: {
    group: 'workers',
    describe:
      'Also start the workers here: one for each free NVIDIA GPU, or else as many as use the CPU cores best',
    check: truth,
  },
  gpus: {
    group: 'workers',
    defaultDescription: 'auto; none with --backend jit',
    describe:
      'With --spawn: the GPUs to use, by their numbers in nvidia-smi, such as 2,3, or auto for those that are free. One worker starts on each',
    placeholder: 'GPU,...',
    check: gpuList,
  },
  minWorkers: {
    group: 'workers',
    default: 1,
    describe: 'Fewest workers to train with. A resumed run starts 10 s after they joined',
    check: whole(1, 1024),
  },
  recipe: {
    group: 'model',
    defaultDescription: `${defaultRecipes.mnist}, or one that suits --data`,
    describe:
      'What to train: a recipe file, or a built-in recipe such as conv-gan, stylegan, pictures (diffusion), classifier, gpt or llama (LoRA). `coordinator recipe --list` describes all',
    placeholder: 'NAME|FILE',
    check: filePath,
  },
  steps: { group: 'model', describe: 'Length of the run in steps', check: whole(1, 2 ** 31) },
  epochs: {
    group: 'model',
    defaultDescription: "the recipe's",
    describe: 'Length of the run in epochs (passes over the data)',
    check: real(1e-6, 1e6),
  },
  initFrom: {
    group: 'start',
    defaultDescription: 'random weights',
    describe:
      'Fine-tune from trained weights: a run directory, a model.json, a folder with model.safetensors, or hf:OWNER/NAME[@REVISION] at huggingface.co. NAME=PATH if the recipe has several networks or bases. A recipe with a base keeps the model frozen',
    check: filePath,
  },
  bind: {
    group: 'workers',
    default: 'tcp://127.0.0.1:5555',
    describe:
      'Where workers connect: tcp://HOST:PORT (0: any free) or ipc://PATH. With --spawn, the next free port is used if the default is taken',
    check: address,
  },
  keys: {
    group: 'workers',
    defaultDescription: 'yours in ~/.config/lockstep/keys, for workers on this machine',
    describe:
      'Folder of keys made by `coordinator keys`. Only workers with one of them can join, and messages are encrypted',
    check: filePath,
  },
  encrypt: {
    group: 'workers',
    default: 'all',
    describe:
      'What keys encrypt. control: everything except tensors, which use the next port, where others can read but not change them',
    check: choice(encryptionChoices),
  },
  privacySecret: {
    group: 'privacy',
    defaultDescription: 'a new one in the run directory',
    describe:
      'With --epsilon: file with the secret seed of batch sampling and noise. It is created if it does not exist',
    check: filePath,
  },
  insecure: {
    group: 'workers',
    describe:
      'Use no keys: whoever reaches --bind can join the run. A private run also opens its pages',
    check: truth,
  },
  metricsPort: {
    group: 'progress',
    default: 9464,
    describe:
      'HTTP port of the live page, Prometheus metrics and health checks (0: any free). With --spawn, the next free port is used if the default is taken, up to 9471',
    check: whole(0, 65535),
  },
  metricsHost: {
    group: 'progress',
    default: '127.0.0.1',
    describe: 'Address on which --metrics-port listens',
    placeholder: 'HOST',
    check: text,
  },
  metricsUrl: {
    group: 'progress',
    defaultDescription: 'that of --metrics-host',
    describe: 'Public URL of the live page, if a reverse proxy or a notebook server shows it',
    placeholder: 'URL',
    check: matching(/^https?:\/\/[\w.[\]:-]+(\/[^?#\s]*)?$/, 'https://HOST/PATH/'),
  },
  metricsToken: {
    group: 'progress',
    describe:
      'Token file for the HTTP port, except /healthz and /readyz. `coordinator keys` makes one',
    check: filePath,
  },
  runDir: {
    group: 'start',
    defaultDescription: 'a new one in runs/',
    describe: 'Directory for checkpoints, logs and the trained model',
    check: filePath,
  },
  mirrorTo: {
    group: 'start',
    describe:
      'Keep a copy of the run directory at s3://BUCKET/PREFIX. --resume fetches it if the directory is gone. none turns off the mirror of a resumed run',
    placeholder: 'URL',
    check: matching(/^(none|s3:\/\/(?![^/]*:.*@)[^/]+(\/.*)?)$/, 's3://BUCKET/PREFIX or none'),
  },
  checkpointEvery: {
    group: 'start',
    default: 500,
    describe: 'Steps between checkpoints (0: only at the end), or a time such as 90s or 5m',
    check: stepsOrTime,
  },
  checkpointWithin: {
    group: 'start',
    default: 600,
    defaultDescription: '600; 0 with --checkpoint-every',
    describe:
      'Seconds after which a checkpoint is written even if its step has not come (0: never)',
    check: real(0, 7 * 24 * 3600),
  },
  keep: {
    group: 'start',
    default: 3,
    describe: 'Number of the newest checkpoints to keep',
    check: whole(1, 1e6),
  },
  keepOlder: {
    group: 'start',
    default: 20,
    defaultDescription: '20; 0 in a new run with --keep',
    describe:
      'Gigabytes for older checkpoints, about one for each doubling of age, and for those that --step sets aside. They never take more than half of the free disk',
    placeholder: 'GB',
    check: real(0, 1e6),
  },
  gridEvery: {
    group: 'progress',
    defaultDescription: `${defaultPreviews.gridEverySteps}, and after steps ${defaultPreviews.earlyGrids.join(' and ')}; rarer after step ${defaultPreviews.gridsThinFromStep}`,
    describe: 'Steps between previews of generated images or texts (0: only at the end)',
    check: whole(0, 2 ** 31),
  },
  evaluateEvery: {
    group: 'progress',
    defaultDescription:
      'never; each epoch for chats, about ten times for GANs, music, sound and video, and regularly with --validation',
    describe:
      'Steps between evaluations, on held-out data or of generated images (0: only at the end), or epoch',
    check: stepsOrEpoch,
  },
  qualityImages: {
    group: 'progress',
    defaultDescription: '1024 or 2048 in long runs of the MNIST GANs',
    describe:
      'Number of images that each evaluation generates, and scores by fid and coverage (0: none)',
    check: whole(0, mostQualityImages),
  },
  keepBest: {
    group: 'progress',
    describe:
      'Keep the checkpoint with the best evaluation METRIC, such as accuracy or fid, and take it as the trained model. METRIC:min or METRIC:max says what is better',
    placeholder: 'METRIC',
    check: orderedMetric,
  },
  patience: {
    group: 'progress',
    describe:
      'Early stopping: end the run after this many evaluations without a better --keep-best metric',
    check: whole(1, 1e6),
  },
  tensorboard: {
    group: 'progress',
    describe:
      'Also write losses, metrics and images for TensorBoard, to tensorboard/ in the run directory',
    check: truth,
  },
  trace: {
    group: 'progress',
    describe:
      'Write a timeline of the coordinator and all workers to trace.json in the run directory',
    check: truth,
  },
  data: {
    group: 'model',
    defaultDescription: 'MNIST, which is included',
    describe:
      'Data set (docs/reference/data.md): a folder or archive of images, text, chats, music, sound, video or arrays, one such file, a table, or a module',
    check: filePath,
  },
  folders: {
    group: 'model',
    default: 'auto',
    describe:
      'What folders called train, test and the like are: splits of the data, or classes. auto decides by the folders beside them. none: no folder is either, and all images below --data are read together',
    check: choice(['auto', 'splits', 'classes', 'none'] as const),
  },
  verifyData: {
    group: 'model',
    describe: 'Compute the SHA-256 of large data again, even if its files seem unchanged',
    check: truth,
  },
  backend: {
    group: 'workers',
    default: 'auto',
    describe: 'Compute backend of the workers that --spawn starts. jit uses GPUs only with --gpus',
    check: choice(backendChoices),
  },
  audit: {
    group: 'arithmetic',
    default: 0,
    describe: 'Share of the shards (0 to 1) that two workers compute, to compare their results',
    check: real(0, 1),
  },
  carrier: {
    group: 'speed',
    default: 'auto',
    describe:
      'How tensors reach workers on this machine: through shared memory where it works (auto), or in messages (inline)',
    check: choice(carrierChoices),
  },
  topology: {
    group: 'speed',
    default: 'auto',
    describe:
      'Which process averages the gradients and updates the weights: the coordinator (star, a parameter server), every worker in a replica of its own (mesh, an all-reduce), or as the recipe and the workers suggest (auto; see docs/reference/topologies.md). The weights are the same',
    check: choice(['auto', 'star', 'mesh'] as const),
  },
  threads: {
    group: 'speed',
    defaultDescription: 'one for each core, at most 16',
    describe:
      'Threads of the coordinator, for networks of more than a million parameters. Any number gives the same weights',
    check: whole(1, 64),
  },
  workerThreads: {
    group: 'speed',
    defaultDescription: 'the cores divided by the workers, at most 16',
    describe:
      'With --spawn and the backend jit or tensorflow: threads of each worker. Any number gives the same weights',
    check: whole(1, 64),
  },
  joinTimeout: {
    group: 'workers',
    default: 600,
    describe:
      'Seconds to wait for missing workers before the run ends; ten times as long with a base model of over 500 MB',
    check: seconds,
  },
  workerTimeout: {
    group: 'workers',
    default: 120,
    describe:
      'Seconds until a worker that does not answer is removed; ten times as long while generating text, and with a base model of over 500 MB',
    check: seconds,
  },
  stopTimeout: { group: 'workers', ...stopTimeout },
  meshPort: { group: 'workers', ...meshPort },
  logLevel: {
    group: 'progress',
    default: 'info',
    describe: 'Lowest level of log messages to print',
    check: choice(logLevels),
  },
} as const satisfies Record<string, GroupedOption>;

export const optionTable = { ...fixedTable, ...changeableTable };

/**
 * Values of all options. Undefined: the recipe's value applies, or `defaultDescription` says what.
 * At most one of `steps` and `epochs` is set.
 */
export type Options = ValuesOf<typeof optionTable>;

export const optionNames = Object.keys(optionTable) as (keyof Options)[];
/** Options that a resumed run cannot change, or only from its step on (`changes.ts`). */
export const fixedOptions = Object.keys(fixedTable) as (keyof typeof fixedTable)[];

/** Options that say what the files of the data mean. A run on the same data inherits them. */
export const readingOptions = [
  'folders',
  'splits',
  'labels',
  'captions',
  'fields',
  'columns',
  'encoding',
  'sheet',
  'decimal',
] as const;

/**
 * Options that leave samples out. No flag turns them off, so they are inherited only together with
 * `--data`: whoever types that gets all of its samples.
 */
export const selectingOptions = [
  'include',
  'exclude',
  'skipUnusable',
  'holdOut',
  'groupBy',
] as const;

/** All options that decide which samples `--data` gives, and in which form. */
export const dataOptions = [
  ...selectingOptions,
  ...readingOptions,
  'tokenizer',
  'pictureSize',
  'target',
] as const;
