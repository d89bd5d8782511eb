export interface BackendTraits {
  /**
   * The device of each worker. `cpu`: its cores. `nvidia-gpu`: one GPU, chosen by index or UUID.
   * `any-gpu`: one of any vendor, chosen by index, which local workers share, since equal GPUs
   * cannot be told apart.
   */
  readonly runsOn: 'cpu' | 'nvidia-gpu' | 'any-gpu';
  readonly hasXla: boolean;
  readonly hasBfloat16: boolean;
  /** Whether a worker can use several cores. */
  readonly hasThreads: boolean;
  /** Whether its results have the same bits on every processor. */
  readonly hasPortableBits: boolean;
  /** Whether `--backend auto` tries the backend: in the order of the table, until a run asks for another. */
  readonly triedByAuto: boolean;
  /** The build of TensorFlow that it needs, which `lockstep-native` installs. */
  readonly library?: 'tensorflow' | 'cuda';
  /** Whether it works wherever Node does. It is the slowest, and the last that `auto` tries. */
  readonly runsEverywhere?: boolean;
  /** Whether it needs a processor and a system that run Lockstep's generated code (`whyNoJit`). */
  readonly generatesCode?: boolean;
  /** What it keeps in WebAssembly's 4 GiB of memory. */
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
    runsOn: 'nvidia-gpu',
    hasXla: true,
    hasBfloat16: true,
    hasThreads: false,
    hasPortableBits: false,
    triedByAuto: true,
    library: 'cuda',
  },
  jit: {
    runsOn: 'cpu',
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
    runsOn: 'cpu',
    hasXla: true,
    hasBfloat16: true,
    hasThreads: true,
    hasPortableBits: false,
    triedByAuto: true,
    library: 'tensorflow',
  },
  wasm: {
    runsOn: 'cpu',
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
    runsOn: 'any-gpu',
    hasXla: false,
    hasBfloat16: false,
    hasThreads: false,
    hasPortableBits: false,
    triedByAuto: false,
  },
} as const satisfies Readonly<Record<string, BackendTraits>>;

export type BackendName = keyof typeof backendTable;
export type BackendChoice = 'auto' | BackendName;
export type BackendOn<Device extends BackendTraits['runsOn']> = {
  [Name in BackendName]: (typeof backendTable)[Name]['runsOn'] extends Device ? Name : never;
}[BackendName];

export const backendNames = Object.keys(backendTable) as BackendName[];
export const autoBackends = backendNames.filter((name) => backendTable[name].triedByAuto);
/** The backend that `--backend auto` uses on GPUs. */
export const autoGpuBackend = autoBackends.find((name) => backendTable[name].runsOn !== 'cpu')!;
export const backendChoices: readonly BackendChoice[] = ['auto', ...backendNames];

export function runsOn<Device extends BackendTraits['runsOn']>(
  name: BackendName,
  device: Device,
): name is BackendOn<Device> {
  return backendTable[name].runsOn === device;
}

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
 * The kind of device, on which the defaults of a run depend. `webgpu` has those of CPUs: it has not
 * been measured on GPUs.
 */
export type DeviceKind = 'cpu' | 'gpu';

export function deviceKindOf(backend: string): DeviceKind {
  return traitsOf(backend).runsOn === 'nvidia-gpu' ? 'gpu' : 'cpu';
}
