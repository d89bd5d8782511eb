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
}

export const backendTable = {
  cuda: {
    runsOn: 'nvidia-gpu',
    hasXla: true,
    hasBfloat16: true,
    hasThreads: false,
    hasPortableBits: false,
    triedByAuto: true,
  },
  jit: {
    runsOn: 'cpu',
    hasXla: false,
    hasBfloat16: false,
    hasThreads: true,
    hasPortableBits: true,
    triedByAuto: true,
  },
  tensorflow: {
    runsOn: 'cpu',
    hasXla: true,
    hasBfloat16: true,
    hasThreads: true,
    hasPortableBits: false,
    triedByAuto: true,
  },
  wasm: {
    runsOn: 'cpu',
    hasXla: false,
    hasBfloat16: false,
    hasThreads: false,
    hasPortableBits: true,
    triedByAuto: true,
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

export function hasThreads(backend: string): boolean {
  return backendNames.some((name) => name === backend && backendTable[name].hasThreads);
}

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
  return backendNames.some((name) => name === backend && runsOn(name, 'nvidia-gpu'))
    ? 'gpu'
    : 'cpu';
}
