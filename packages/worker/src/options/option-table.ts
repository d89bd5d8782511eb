/** Every option of the worker. `resolve-options.ts` finds contradictions between them. */
import {
  address,
  autoBackends,
  backendChoices,
  choice,
  filePath,
  logLevels,
  matching,
  meshPort,
  stopTimeout,
  type OptionTable,
  real,
  tableOptions,
  text,
  truth,
  type ValuesOf,
  whole,
} from '@lockstep/shared';

export const mostProcesses = 64;

export const optionTable = {
  connect: {
    default: 'tcp://127.0.0.1:5555',
    describe: 'Address of the coordinator: tcp://HOST:PORT or ipc://PATH',
    check: address,
  },
  key: {
    describe:
      'Key file, if the coordinator has --keys or runs under another account. The file must be readable only by its owner (-: standard input)',
    check: filePath,
  },
  gpu: {
    describe:
      "Use only this GPU: its index, or the UUID of one of NVIDIA's GPUs or MIG instances. Several, such as 0,1, get a process each",
    placeholder: 'GPU',
    check: matching(
      /^((\d{1,3}|GPU-[0-9a-fA-F-]+|MIG-(GPU-)?[0-9a-fA-F-]+(\/\d+){0,2})(,(?!$)|$)){1,64}$/,
      'the index of a visible GPU, or its UUID (GPU-..., MIG-...)',
    ),
  },
  processes: {
    default: 1,
    describe:
      'Run this many processes, one for each GPU if there are any, that join as one worker (0: as many as use all GPUs, or else all cores). They add their gradients on this host, so only one gradient crosses the network',
    check: whole(0, mostProcesses),
  },
  threads: {
    defaultDescription: 'the cores divided by the workers on this machine, at most 16',
    describe:
      'On a CPU, with the backends jit and tensorflow: threads of each process. Any number gives the same weights',
    check: whole(1, 64),
  },
  backend: {
    default: 'auto',
    describe: `Compute backend. auto takes that of the run. For a new one it tries ${autoBackends.gpuBackends.join(', ')} on a GPU, and then ${autoBackends.backends.join(', ')} on the CPU. jit uses a GPU only with --gpu`,
    check: choice(backendChoices),
  },
  recipe: { describe: 'Recipe file, if the recipe of the run is not built in', check: filePath },
  data: {
    defaultDescription: 'the coordinator sends the samples',
    describe:
      "Local copy of the coordinator's --data, or its path on a shared disk. The worker then reads samples itself instead of receiving them",
    check: filePath,
  },
  pictureSize: {
    describe: "With --data: the coordinator's --picture-size",
    placeholder: 'SIZE',
    check: text,
  },
  fields: {
    describe: "With --data: the coordinator's --fields",
    placeholder: 'INPUT=FIELD,...',
    check: text,
  },
  columns: { ...tableOptions.columns, describe: "With --data: the coordinator's --columns" },
  encoding: { ...tableOptions.encoding, describe: "With --data: the coordinator's --encoding" },
  sheet: { ...tableOptions.sheet, describe: "With --data: the coordinator's --sheet" },
  decimal: { ...tableOptions.decimal, describe: "With --data: the coordinator's --decimal" },
  tokenizer: {
    describe: "With --data of text: the run's tokenizer.json, or a folder with it",
    check: filePath,
  },
  holdOut: { describe: "With --data: the coordinator's --hold-out", check: real(1e-6, 0.999999) },
  folders: {
    default: 'auto',
    describe: "With --data: the coordinator's --folders",
    check: choice(['auto', 'splits', 'classes', 'none'] as const),
  },
  runConfig: {
    describe:
      "With --data: the run's config.json, in place of the other options. Rarely needed: the coordinator says how the data is read",
    check: filePath,
  },
  name: {
    defaultDescription: 'HOST-PID-DIGITS or HOST-gpuI-DIGITS',
    describe: 'Unique name of this worker in logs and metrics',
    placeholder: 'NAME',
    check: matching(/^[\w.-]{1,64}$/, "up to 64 letters, digits, '.', '_' and '-'"),
  },
  metricsPort: {
    defaultDescription: '0 on a GPU with a local --connect, else no metrics',
    describe:
      'HTTP port of /metrics, with the metrics of this worker and its GPUs (0: any free one)',
    check: whole(0, 65535),
  },
  metricsHost: {
    default: '127.0.0.1',
    describe: 'Address on which --metrics-port listens',
    placeholder: 'HOST',
    check: text,
  },
  metricsToken: {
    describe: 'File with the bearer token that --metrics-port requires',
    check: filePath,
  },
  persistent: {
    describe:
      'Stay for the next run at --connect when this one is over, as in a sweep. The worker ends if none begins within --reconnect-timeout',
    check: truth,
  },
  reconnectTimeout: {
    default: 300,
    describe: 'Seconds to look for a coordinator, also after losing it',
    check: real(1, 7 * 24 * 3600),
  },
  stopTimeout,
  meshPort,
  meshAddress: {
    defaultDescription: 'the address from which it reaches the coordinator',
    describe:
      'Address at which the other workers reach this one, as behind NAT or in a container. It then listens on all interfaces',
    placeholder: 'HOST[:PORT]',
    check: matching(
      /^([\w.-]{1,253}|\[[\da-fA-F:.]+\])(:([1-9]\d{0,3}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d\d|655[0-2]\d|6553[0-5]))?$/,
      'a name, an IPv4 address or an [IPv6] address, and perhaps :PORT',
    ),
  },
  logLevel: {
    default: 'info',
    describe: 'Lowest level of log messages to print',
    check: choice(logLevels),
  },
} as const satisfies OptionTable;

export type Options = ValuesOf<typeof optionTable>;
