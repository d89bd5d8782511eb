/**
 * The device of a worker. `cpu`: its cores. `nvidia-gpu`: one GPU, chosen by index or UUID.
 * `any-gpu`: one of any vendor, chosen by index, which local workers share, since equal GPUs
 * cannot be told apart.
 */
type Device = 'cpu' | 'nvidia-gpu' | 'any-gpu';

export interface BackendTraits {
  /** Its devices. Asked for by its name, and without a GPU, it takes the first. */
  readonly runsOn: readonly [Device, ...Device[]];
  readonly hasXla: boolean;
  readonly hasBfloat16: boolean;
  /** Whether a worker on a CPU can use several cores. */
  readonly hasThreads: boolean;
  /** Whether its results have the same bits on every device, in float32. */
  readonly hasPortableBits: boolean;
  /** Whether `--backend auto` tries it: on a GPU first, and in the table's order, unless a run has another. */
  readonly triedByAuto: boolean;
  /** The build of TensorFlow that it needs, which `lockstep-native` installs. */
  readonly library?: 'tensorflow' | 'cuda';
  /** Whether it works wherever Node does. It is the slowest, and the last that `auto` tries. */
  readonly runsEverywhere?: boolean;
  /** Whether it needs a processor and a system that run Lockstep's generated code (`whyNoJit`). */
  readonly generatesCode?: boolean;
  /** What it keeps in WebAssembly's 4 GiB of memory, on a CPU. */
  readonly inWasmMemory?: 'weights' | 'weights and activations';
  /** Whether none of its bits depends on threads, and it compiles what generates samples too. */
  readonly alwaysHasThreads?: boolean;
  /** The backend that computes single operations, if this one compiles only whole functions. */
  readonly eagerBackend?: string;
  /** The backend that `auto` tries if this one fails with a model. */
  readonly fallback?: string;
}

export const backendTable = {
  cuda: {
    runsOn: ['nvidia-gpu'],
    hasXla: true,
    hasBfloat16: true,
    hasThreads: false,
    hasPortableBits: false,
    triedByAuto: true,
    library: 'cuda',
  },
  jit: {
    runsOn: ['cpu', 'nvidia-gpu'],
    hasXla: false,
    hasBfloat16: false,
    hasThreads: true,
    hasPortableBits: true,
    triedByAuto: true,
    generatesCode: true,
    inWasmMemory: 'weights',
    alwaysHasThreads: true,
    eagerBackend: 'wasm',
    // It has more operations, and holds more weights.
    fallback: 'tensorflow',
  },
  tensorflow: {
    runsOn: ['cpu'],
    hasXla: true,
    hasBfloat16: true,
    hasThreads: true,
    hasPortableBits: false,
    triedByAuto: true,
    library: 'tensorflow',
  },
  wasm: {
    runsOn: ['cpu'],
    hasXla: false,
    hasBfloat16: false,
    hasThreads: false,
    hasPortableBits: true,
    triedByAuto: true,
    runsEverywhere: true,
    inWasmMemory: 'weights and activations',
  },
  // Its last bits differ from those of the CPU backends, and it has not been measured on GPUs.
  webgpu: {
    runsOn: ['any-gpu'],
    hasXla: false,
    hasBfloat16: false,
    hasThreads: false,
    hasPortableBits: false,
    triedByAuto: false,
  },
} as const satisfies Readonly<Record<string, BackendTraits>>;

export type BackendName = keyof typeof backendTable;
export type BackendChoice = 'auto' | BackendName;
export type BackendOn<Wanted extends Device> = {
  [Name in BackendName]: Wanted extends (typeof backendTable)[Name]['runsOn'][number]
    ? Name
    : never;
}[BackendName];

export const backendNames = Object.keys(backendTable) as BackendName[];
export const backendChoices: readonly BackendChoice[] = ['auto', ...backendNames];

/** Whether a backend can compute on a device. `auto` cannot, nor can a name that is not in the table. */
export function runsOn<Wanted extends Device>(
  name: string,
  device: Wanted,
): name is BackendOn<Wanted> {
  return traitsOf(name).runsOn?.includes(device) === true;
}

/** Whether a backend computes on NVIDIA's GPUs alone, and so takes one without being told to. */
export const needsGpu = (name: string): boolean => traitsOf(name).runsOn?.[0] === 'nvidia-gpu';

/** What `--backend auto` tries: first on an NVIDIA GPU, and then on the CPU. */
export interface BackendLists {
  readonly gpuBackends: readonly BackendOn<'nvidia-gpu'>[];
  readonly backends: readonly BackendOn<'cpu'>[];
}

const triedByAuto = backendNames.filter((name) => backendTable[name].triedByAuto);
export const autoBackends: BackendLists = {
  gpuBackends: triedByAuto.filter((name) => runsOn(name, 'nvidia-gpu')),
  backends: triedByAuto.filter((name) => runsOn(name, 'cpu')),
};

/** The lists for a process that is to leave GPUs alone. */
export const onCpu = (
  backends: BackendLists['backends'] = autoBackends.backends,
): BackendLists => ({
  gpuBackends: [],
  backends,
});

/** The traits of a backend by any name. `auto` has none, nor has a name that is not in the table. */
export function traitsOf(backend: string): Partial<BackendTraits> {
  return Object.hasOwn(backendTable, backend) ? backendTable[backend as BackendName] : {};
}

export const hasThreads = (backend: string): boolean => traitsOf(backend).hasThreads === true;

/** Names backends for a sentence: 'cuda or webgpu'. */
export function backendsWhere(has: (traits: BackendTraits) => boolean): string {
  return backendNames.filter((name) => has(backendTable[name])).join(' or ');
}

/**
 * The kinds of device, on which the defaults of a run depend. `gpu` is one of NVIDIA. `webgpu` has the
 * defaults of CPUs: it has not been measured on GPUs.
 */
export const deviceKinds = ['cpu', 'gpu'] as const;
export type DeviceKind = (typeof deviceKinds)[number];
