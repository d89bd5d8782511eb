/**
 * Fits a recipe that estimates its memory (`needs.memory`) to this machine, before any weights are
 * downloaded.
 */
import {
  commandFor,
  type RecipeArguments,
  installedGpus,
  LockstepError,
  type MemoryNeed,
  runsOn,
  needsGpu,
  type Logger,
  type ShardShape,
  sizeText,
  system,
  memoryBytes,
  traitsOf,
} from '@lockstep/shared';
import {
  type BackendFlags,
  expectBackend,
  hasLargeBase,
  orderBackends,
} from '../machine/backend-order.ts';
import type { LocalDevices } from '../machine/local-workers/choose-devices.ts';
import type { Options } from '../options/option-table.ts';

export type MemoryFlags = Pick<Options, 'spawn' | 'backend' | 'workers' | 'shards'> & BackendFlags;

/** The memory that workers on other hosts are assumed to have for stored activations. */
const defaultActivationBytes = 4e9;

/** How a run fits: what its recipe is given, and the most samples in a shard. */
export interface Fit {
  readonly given: RecipeArguments;
  readonly rows: number;
}

/**
 * Decides whether activations are computed again, and whether shards need fewer samples than
 * `rows`. Throws `usage` if nothing fits.
 */
export async function fitToMemory(
  need: MemoryNeed,
  asked: RecipeArguments,
  rows: number,
  options: MemoryFlags,
  log: Logger,
  local?: LocalDevices,
): Promise<Fit> {
  const budget = await budgetFor(options, local, hasLargeBase(need, asked));
  const recomputeSetting =
    need.recompute === undefined ? 'false' : String(asked.settings[need.recompute]);
  if (!['auto', 'true', 'false'].includes(recomputeSetting))
    throw new LockstepError(
      'usage',
      `--set ${need.recompute} must be auto, true or false, not ${recomputeSetting}.`,
    );
  const shard = shardShape(asked, rows, budget);
  const { recomputes, ...fit } = chooseFit(need, asked, shard, {
    budget,
    recomputeSetting,
    keepsRows: options.shards !== undefined,
  });
  const fitted = { ...shard, rows: fit.rows };
  if (budget !== undefined) checkFits(need, fit.given, fitted, budget);
  const savings = [
    ...(fit.rows < rows ? [`shards of ${fit.rows} instead of ${rows} samples (--shards)`] : []),
    ...(recomputes
      ? [`activation checkpointing to save memory (--set ${need.recompute}=false keeps them)`]
      : []),
  ];
  const memory = `${sizeText(need.bytes(fit.given, fitted))} of ${shard.isOnGpu === true ? "its GPU's " : ''}memory`;
  const how = savings.length === 0 ? '' : `, with ${savings.join(', and ')}`;
  log.info(`${need.summary?.(fit.given) ?? ''} A worker will need about ${memory}${how}.`.trim());
  if (budget === wasmBudget && options.backend === 'auto')
    log.warn(`Training will be slow on wasm, and several times faster with ${budget.advice}.`);
  return fit;
}

interface FitConstraints {
  readonly budget: MemoryBudget | undefined;
  /** The setting for gradient checkpointing. */
  readonly recomputeSetting: string;
  readonly keepsRows: boolean;
}

/**
 * The fastest way that fits, or else the leanest. Recomputing takes 40 % longer and keeps the bits.
 * Smaller shards cost a GPU little; on a CPU they come last, so that the weights depend on a
 * machine's memory as seldom as possible. They never depend on the number of workers.
 */
export function chooseFit(
  need: MemoryNeed,
  asked: RecipeArguments,
  shard: ShardShape,
  constraints: FitConstraints,
): Fit & { readonly recomputes: boolean } {
  const { budget, recomputeSetting, keepsRows } = constraints;
  const bytesOf = (rows: number, recomputes: boolean): number =>
    need.bytes(recomputing(need, asked, recomputes), { ...shard, rows });
  const fit = (rows: number, recomputes: boolean) => ({
    given: recomputing(need, asked, recomputes),
    rows,
    recomputes,
  });
  const decided = recomputeSetting === 'auto' ? undefined : recomputeSetting === 'true';
  if (budget === undefined)
    return fit(
      shard.rows,
      decided ?? bytesOf(shard.rows, false) - bytesOf(shard.rows, true) > defaultActivationBytes,
    );
  const sizes = [shard.rows];
  if (!keepsRows) while (sizes.at(-1)! > 1) sizes.push(Math.ceil(sizes.at(-1)! / 2));
  const largest = (recomputes: boolean): number | undefined =>
    sizes.find((rows) => bytesOf(rows, recomputes) <= budget.bytes);
  const rows =
    (shard.isOnGpu === true ? largest(decided ?? false) : undefined) ??
    largest(decided ?? true) ??
    sizes.at(-1)!;
  return fit(rows, decided ?? bytesOf(rows, false) > budget.bytes / budget.sharers);
}

/** A shard of so many rows. */
export function shardShape(
  { base }: RecipeArguments,
  rows: number,
  budget?: MemoryBudget,
): ShardShape {
  const isWidened = budget?.isWidened === true;
  const isFloat32 = (base?.config['dtype'] ?? base?.config['torch_dtype']) === 'float32';
  return {
    rows,
    frozenBytes: isWidened || isFloat32 ? 4 : 2,
    isWidened,
    isOnGpu: budget?.isGpu === true,
  };
}

function recomputing(
  { recompute }: MemoryNeed,
  args: RecipeArguments,
  recomputes: boolean,
): RecipeArguments {
  return recompute === undefined
    ? args
    : { ...args, settings: { ...args.settings, [recompute]: String(recomputes) } };
}

export interface MemoryBudget {
  readonly name: string;
  readonly bytes: number;
  /** The number of workers that share these bytes. */
  readonly sharers: number;
  readonly isGpu?: true;
  /** Whether the backend has no bfloat16, and holds frozen weights in 32 bits. */
  readonly isWidened?: boolean;
  /** Advice on how to get more memory. */
  readonly advice: string;
}

/** WebAssembly addresses 4 GiB. */
const wasmBudget: MemoryBudget = {
  name: 'the backend wasm',
  bytes: 2 ** 32,
  sharers: 1,
  isWidened: true,
  advice: system.hasNativeBackends
    ? `TensorFlow: '${commandFor('lockstep-native')}' installs it, for --backend tensorflow`
    : '--backend tensorflow, on a system for which TensorFlow has a library (docs/start/install.md)',
};

/**
 * The memory for workers that the coordinator starts. Undefined if it starts none, or cannot tell.
 */
async function budgetFor(
  options: MemoryFlags,
  local: LocalDevices | undefined,
  isBaseLarge: boolean,
): Promise<MemoryBudget | undefined> {
  const { spawn, workers = 1 } = options;
  const { backend } = local ?? options;
  if (!spawn || runsOn(backend, 'any-gpu')) return undefined;
  const gpu = local?.gpus[0];
  if (gpu === undefined) {
    const onCpu = await expectBackend(backend, orderBackends(options, isBaseLarge));
    const { inWasmMemory, hasBfloat16 } = traitsOf(onCpu);
    if (inWasmMemory === 'weights and activations') return wasmBudget;
    if (inWasmMemory === 'weights' && isBaseLarge)
      return { ...wasmBudget, name: `the backend ${onCpu}` };
    return {
      name: 'this machine',
      bytes: memoryBytes(),
      sharers: workers,
      isWidened: hasBfloat16 !== true,
      advice: 'a machine with more memory',
    };
  }
  const { memoryBytes: all, computeCapability } =
    (await installedGpus(process.env).catch(() => [])).find(({ uuid }) => uuid === gpu.uuid) ?? {};
  if (all === undefined) return undefined;
  if (!needsGpu(local!.gpuBackend!))
    return {
      name: `the GPU ${gpu.name}`,
      // CUDA's context, and the kernels.
      bytes: all - 6e8,
      sharers: 1,
      isGpu: true,
      isWidened: true,
      advice: `a larger GPU. The backend cuda keeps frozen weights in 16 bits, where jit has 32: '${commandFor('lockstep-native')} --cuda' installs it`,
    };
  // CUDA's context, and what TensorFlow leaves to cuBLAS and cuDNN.
  const bytes = all - (Number(computeCapability) < 8 ? 1.5e9 : 2.3e9);
  return {
    name: `TensorFlow on the GPU ${gpu.name}`,
    bytes,
    sharers: 1,
    isGpu: true,
    advice: 'a GPU with more memory',
  };
}

export class GpuTooSmall extends LockstepError {}

/**
 * Throws `usage` if training needs more memory than there is, and names the smallest change with
 * which it would fit.
 */
export function checkFits(
  need: MemoryNeed,
  args: RecipeArguments,
  shard: ShardShape,
  { name, bytes, sharers, isGpu, advice }: MemoryBudget,
): void {
  const needed = need.bytes(args, shard);
  if (sharers * needed <= bytes) return;
  const lean = recomputing(need, args, true);
  // Where recomputation is off by now, it was turned off by hand, and would stay so.
  const alsoLean =
    need.recompute !== undefined && args.settings[need.recompute] === 'false'
      ? ` --set ${need.recompute}=true`
      : '';
  const changes: readonly (readonly [flags: string, bytes: number])[] = [
    [`--set ${need.recompute}=true`, need.bytes(lean, shard)],
    ['as many --shards as --batch-size', need.bytes(lean, { ...shard, rows: 1 })],
    ...(need.savings?.(lean) ?? []).map(
      ([flags, other]) => [`${flags}${alsoLean}`, need.bytes(other, shard)] as const,
    ),
  ];
  const [remedy] =
    needed <= bytes
      ? [`--workers ${Math.floor(bytes / needed)}`]
      : (changes.find(([, each]) => sharers * each <= bytes) ?? []);
  const smaller =
    args.base === undefined
      ? 'a smaller model'
      : `a model of up to about ${(bytes / shard.frozenBytes / 2e9).toPrecision(1)} billion parameters`;
  throw new (isGpu ? GpuTooSmall : LockstepError)(
    'usage',
    `Training needs about ${sizeText(sharers * needed)} of memory, and ${name} has ${sizeText(bytes)}. It would fit with ${remedy ?? smaller}, or with ${advice}.`,
  );
}
