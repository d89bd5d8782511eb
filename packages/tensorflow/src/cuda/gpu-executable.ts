/** Loads a plan for a GPU, and runs it. `jit/runtime/executable.ts` does the same for a CPU. */
import {
  type Address,
  type GpuExternalCall,
  type GpuPlan,
  IndexOutOfRange,
  type Region,
} from '@lockstep/compiler';
import { loadKoffi } from '@lockstep/shared';
import type { DeviceFlat } from '../backend/gpu.ts';
import type { LoadOptions } from '../jit/program.ts';
import {
  type Bindings,
  type Bound,
  createBinders,
  type Executable,
  type Run,
} from '../jit/runtime/executable.ts';
import type { Allocator, GpuTensors } from './gpu-memory.ts';
import type { Launcher } from './launcher.ts';
import { loadKernels } from './plan-kernels.ts';
import type { Streams } from './streams.ts';
import type { ChooseKernels } from './tuning.ts';

/** Where the kernels of a plan note bad indices. */
export interface Reports extends DeviceFlat {
  /** Throws if this copy of them has one. */
  readonly check: (words: Int32Array) => void;
}

/** What the plans of a process share. */
export interface GpuRuntime {
  readonly streams: Pick<Streams, 'upload' | 'download' | 'wait'>;
  readonly allocator: Allocator;
  readonly tensors: Pick<GpuTensors, 'find' | 'flatOf'>;
  readonly launcher: Launcher;
  readonly chooseKernels: ChooseKernels;
  /**
   * Nothing in the scratch memory outlasts a run, so all plans take turns in the same, which is as large
   * as the largest has needed. `user` is the run whose results it holds.
   */
  readonly scratch: { flat?: DeviceFlat | undefined; user?: object | undefined };
  /** Those of the plans that have run. The next `streams.wait` downloads and checks them. */
  readonly reports: Set<Reports>;
}

export function loadGpuPlan(
  runtime: GpuRuntime,
  plan: GpuPlan,
  options: LoadOptions,
): Pick<Executable, 'begin' | 'close'> {
  const { streams, scratch } = runtime;
  const kernels = loadKernels(runtime, plan, options);
  const own = createOwnMemory(runtime, plan);
  const regionsOfLaunches = plan.launches.map((launch) => {
    const addresses =
      'calls' in launch
        ? launch.calls.flatMap((call) => call.addresses)
        : [launch.result, ...launch.operands];
    return new Set(addresses.map(({ region }) => region));
  });
  const binders = createBinders(plan);
  let isClosed = false;

  function begin(bindings: Bindings): Run {
    const memory = openRunMemory(runtime, bindings, binders);
    const addressOf = (region: Region): number =>
      region === 'scratch'
        ? scratch.flat!.address
        : (own.addresses[region] ?? memory.addressOf(region));
    let next = 0;
    function computeUntil(end: number): void {
      if (isClosed) throw new Error('a plan cannot run after it was closed');
      if (next >= end) return;
      // Another plan has overwritten the early stage.
      if (scratch.user !== memory) next = 0;
      reserveScratch(runtime, plan.scratchBytes / 4);
      scratch.user = memory;
      for (; next < end; next += 1) {
        const each = plan.launches[next]!;
        own.updateTable(regionsOfLaunches[next]!, addressOf);
        const startMs = performance.now();
        if ('calls' in each) kernels.launch(each.calls, own.parameterFor, bindings);
        own.queueCheck();
        const isFollowedByHost =
          next + 1 < plan.launches.length && !('calls' in plan.launches[next + 1]!);
        if (isFollowedByHost) streams.wait();
        if (!('calls' in each)) callHost(runtime, each, bindings, addressOf);
        if (options.isProfiled !== true || !('calls' in each))
          bindings.onLaunch?.('calls' in each ? {} : each, performance.now() - startMs);
      }
      if (end === plan.launches.length) memory.downloadOutputs();
    }
    return {
      compute: () => computeUntil(plan.launches.length),
      computeEarly: () => computeUntil(plan.earlyLaunches),
      close: memory.release,
    };
  }

  return {
    begin,
    close() {
      if (isClosed) return;
      isClosed = true;
      // This waits for the GPU, which may still run the kernels.
      own.close();
      kernels.close();
      // The next plan may need less, and one that has not fitted would keep others from fitting.
      if (scratch.flat?.length === plan.scratchBytes / 4) dropScratch(runtime);
    },
  };
}

function dropScratch({ allocator, scratch }: GpuRuntime): void {
  if (scratch.flat !== undefined) allocator.free(scratch.flat);
  scratch.flat = scratch.user = undefined;
}

function reserveScratch(runtime: GpuRuntime, length: number): void {
  if ((runtime.scratch.flat?.length ?? -1) >= length) return;
  dropScratch(runtime);
  runtime.scratch.flat = runtime.allocator.take(length);
}

/** The host's memory at an address. */
const viewOf = (address: number, length: number): Int32Array =>
  new Int32Array(loadKoffi()!.view(BigInt(address), 4 * length));

/** The inputs and outputs of one run. Those that are no tensors on the GPU get a copy there. */
function openRunMemory(
  { streams, allocator, tensors }: GpuRuntime,
  bindings: Bindings,
  binders: ReturnType<typeof createBinders>,
) {
  const copies = new Map<Region, { readonly flat: DeviceFlat; readonly bound: Bound }>();
  const isOutput = (region: Region): boolean => region.startsWith('output');
  return {
    addressOf(region: Region): number {
      const bound = binders.get(region)!(bindings);
      const there =
        bound.tensor && (isOutput(region) ? tensors.find : tensors.flatOf)(bound.tensor);
      if (there !== undefined) return there.address;
      if (!copies.has(region)) {
        const flat = allocator.take(bound.size);
        copies.set(region, { flat, bound });
        if (!isOutput(region)) streams.upload(flat.address, viewOf(bound.address(), bound.size));
      }
      return copies.get(region)!.flat.address;
    },
    downloadOutputs(): void {
      const outputs = [...copies].filter(([region]) => isOutput(region));
      for (const [, { flat, bound }] of outputs)
        streams.download(viewOf(bound.address(), bound.size), flat.address);
      if (outputs.length > 0) streams.wait();
    },
    release(): void {
      for (const { flat } of copies.values()) allocator.release(flat);
      copies.clear();
    },
  };
}

/** Computes an external node, on copies of its operands. */
function callHost(
  { streams }: GpuRuntime,
  call: GpuExternalCall,
  { callExternal }: Bindings,
  addressOf: (region: Region) => number,
): void {
  const locate = ({ region, bytes }: Address): number => addressOf(region) + bytes;
  const [result, ...operands] = call.sizes.map((size) => new Int32Array(new ArrayBuffer(4 * size)));
  operands.forEach((words, at) => streams.download(words, locate(call.operands[at]!)));
  streams.wait();
  const find = (words: Int32Array) => (): number => Number(loadKoffi()!.address(words));
  callExternal!(call.id, operands.map(find), find(result!));
  streams.upload(locate(call.result), result!);
}

/** The memory that belongs to a plan alone: its constants, its reports, and the table of its regions' addresses. */
function createOwnMemory({ streams, allocator, reports }: GpuRuntime, plan: GpuPlan) {
  const regions: Region[] = [
    'number',
    'constants',
    'report',
    'scratch',
    ...createBinders(plan).keys(),
  ];
  const slots = new Map(regions.map((region, slot) => [region, slot]));
  const table = new BigUint64Array(regions.length);
  /** The table as numbers, which are compared much faster. */
  const known = new Float64Array(regions.length);
  const noReports = new Int32Array(2 * plan.lookups.length);
  // Constants take whole cache lines, so what follows them is aligned.
  const flat = allocator.take((plan.constantBytes + table.byteLength + noReports.byteLength) / 4);
  const tableAddress = flat.address + plan.constantBytes;
  const addresses: Partial<Record<Region, number>> = {
    number: 0,
    constants: flat.address,
    report: tableAddress + table.byteLength,
  };
  for (const { words, bytes } of plan.constants) streams.upload(flat.address + bytes, words);
  streams.upload(addresses.report!, noReports);

  function check(words: Int32Array): void {
    const at = plan.lookups.findIndex((_, lookup) => words[2 * lookup + 1] !== 0);
    if (at === -1) return;
    const { operation, height } = plan.lookups[at]!;
    streams.upload(addresses.report!, noReports);
    throw new IndexOutOfRange(operation, words[2 * at]!, height);
  }
  const own: Reports = { address: addresses.report!, length: noReports.length, check };

  return {
    addresses,
    /** See `beginKernel` of the compiler. */
    parameterFor: (list: readonly Address[]): BigUint64Array => {
      const parameter = new BigUint64Array(new ArrayBuffer(16 * list.length));
      list.forEach(({ region, bytes }, at) =>
        parameter.set([BigInt(tableAddress + 8 * slots.get(region)!), BigInt(bytes)], 2 * at),
      );
      return parameter;
    },
    /** Uploads the table if one of these regions has moved. */
    updateTable(used: ReadonlySet<Region>, addressOf: (region: Region) => number): void {
      let hasMoved = false;
      for (const region of used) {
        const slot = slots.get(region)!;
        const address = addressOf(region);
        if (known[slot] === address) continue;
        table[slot] = BigInt((known[slot] = address));
        hasMoved = true;
      }
      if (hasMoved) streams.upload(tableAddress, table);
    },
    queueCheck: (): void => void (own.length > 0 && reports.add(own)),
    close(): void {
      reports.delete(own);
      allocator.free(flat);
    },
  };
}
