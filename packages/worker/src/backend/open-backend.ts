/** Opens the backend of a worker: in its own process, or in a team of processes. */
import {
  type BackendChoice,
  findLauncher,
  type Logger,
  type Recipe,
  LockstepError,
  needsGpu,
  runsOn,
  settlePrecision,
  systemClock,
  optimizeSoonerWith,
} from '@lockstep/shared';
import { backendFor, isNativeInstalled, findCuda, nativeCommand } from '@lockstep/tensorflow';
import { judgeSplit } from '../compute/checks/judge-split.ts';
import { createCompute } from '../compute/compute.ts';
import type { Compute } from '../compute/compute-interface.ts';
import { findRecipe } from '../compute/find-recipe.ts';
import type { OwnData } from '../compute/inputs/own-samples.ts';
import { createTableReader } from '../compute/inputs/sample-table.ts';
import { ascending } from '../compute/round/read-job.ts';
import { supplyingSamples } from '../compute/inputs/supply-samples.ts';
import type { Identity, Run } from '../core/events.ts';
import type { Options } from '../options/option-table.ts';
import { takeBatchPolicy } from './batch-policy.ts';
import { createOutsideJudge, withProof } from './check-split.ts';
import { chooseThreads } from './choose-threads.ts';
import { type Devices, findDevices, processesFor } from '../team/devices.ts';
import { openTeam } from '../team/team.ts';
import { startTeamProcess } from '../team/team-process.ts';
import { cacheByVariant, keepVariants } from '../compute/variants.ts';
import { createLoader, type LoadedFacts } from '../team/loader.ts';
import { buildOnGpu } from './build-on-gpu.ts';
import { followRun, leavesJit, type Switchable } from './follow-run.ts';
import { findOwnGpu } from './own-gpu.ts';

/**
 * Loads what computes for a worker. Throws `backend-unavailable`, `gpu-unavailable` or
 * `data-invalid`.
 */
export async function openBackend(workerOptions: Options, log: Logger) {
  const takesMachine = workerOptions.processes === 0;
  const processes = takesMachine
    ? await processesFor(workerOptions, process.env, log)
    : (workerOptions.gpu?.split(',').length ?? workerOptions.processes);
  // Most workers read no data, and its formats take time to load.
  const data =
    workerOptions.data === undefined ? undefined : await import('../compute/inputs/own-samples.ts');
  const request = await data?.prepareOwnData(dataFlagsOf(workerOptions), workerOptions.runConfig);
  let own: OwnData | undefined;
  const loadRecipe = cacheByVariant((run) => findRecipe(run.recipe, workerOptions.recipe));
  const opened = await (processes === 1
    ? openHere(workerOptions, log)
    : openWithTeam({ ...workerOptions, processes }, log));
  let { loaded } = opened;
  const { skipped } = loaded;
  for (const { backend, isOnGpu, reason, level } of skipped)
    log[level](`Backend ${backend} was skipped${isOnGpu ? ' on the GPU' : ''}: ${reason}`);
  if (loaded.remark !== undefined) log.warn(loaded.remark);
  const threadsFor = cacheByVariant(async (run) =>
    chooseThreads({ ...loaded, threads: workerOptions.threads, processes, takesMachine }, run, log),
  );
  const judgeOutside = createOutsideJudge(workerOptions.recipe);
  const judgesHere = (): boolean =>
    'judge' in opened && loaded.backend === 'jit' && !loaded.isOnGpu;
  // The promise is wrapped, so that the cache does not wait for it.
  const beginProof = cacheByVariant(async (run, isHere: boolean) => {
    const verdict = 'judge' in opened && isHere ? opened.judge(run) : judgeOutside(run);
    // Nobody reads it if the networks cannot be built.
    verdict.catch(() => {});
    return { verdict };
  });
  const identify = (): Identity => identityOf(loaded, processes);
  yieldOnCpu(loaded);
  const follows = workerOptions.backend === 'auto';
  const gpu = loaded.isOnGpu && (workerOptions.gpu === undefined ? 'found' : 'named');
  const isGpuOptional = follows && gpu === 'found';
  return {
    /** What computes now. With `--backend auto`, that may change with the run. */
    identify,
    /** The fields of HELLO that no run changes. */
    traits: { ...(processes > 1 && { processes }), ...(follows && { followsRun: follows }) },
    /** Whether it has taken a GPU that nobody has named, and so may go on without. */
    isGpuOptional,
    /** That of a backend in this process. */
    pinsOnlyWritable: processes === 1 && loaded.pinsOnlyWritable,
    /**
     * SHA-256 of the data from which this worker reads samples itself, as it is read for the latest
     * run; undefined without --data.
     */
    dataSha256: () => own?.sha256,
    /** Ends the processes of a team, which would outlast a restart of this program. */
    close: 'close' in opened ? opened.close : undefined,
    /** `checkLoaded` is called with the run's backend, before that computes. */
    async createCompute(wanted: Run, checkLoaded: (backend: string) => void): Promise<Compute> {
      const { backends: _, gpuBackends: __, ...run } = wanted;
      const recipe = await loadRecipe(run);
      own = await data?.openOwnData(request!, run, recipe, log);
      const switchable = (built: Run): Switchable => ({
        gpu,
        current: identify,
        hasTensorFlow: isNativeInstalled,
        async load(name, isOnGpu) {
          if (isOnGpu) checkLoadable(name, skipped);
          loaded = await opened.load(name, isOnGpu);
          yieldOnCpu(loaded);
          log.info(`Backend ${name} on ${identify().device}, for this run.`);
        },
        async createCompute() {
          const { backend, isOnGpu } = loaded;
          checkLoaded(backend);
          const placed = {
            ...settlePrecision(built, backend),
            backend,
            ...(isOnGpu && { isOnGpu }),
          };
          const threads = await threadsFor(placed);
          optimizeSoonerWith(threads);
          return opened.createCompute({ ...placed, threads }, recipe);
        },
      });
      const create = (built: Run): Promise<Compute> =>
        follows ? followRun(wanted, switchable(built), log) : switchable(built).createCompute();
      // Another process can prove while this one loads the run's backend and builds.
      const isHere = judgesHere() && !(follows && leavesJit(wanted, isNativeInstalled));
      const early = run.checksSplit && !isHere ? await beginProof(run, false) : undefined;
      const judge = async () => (early ?? (await beginProof(run, judgesHere()))).verdict;
      const compute = await buildOnGpu(run, { identify, isGpuOptional }, () =>
        run.checksSplit ? withProof(run, create, judge) : create(run),
      );
      return own === undefined ? compute : data!.readingSamples(compute, own, recipe, run);
    },
  };
}

function yieldOnCpu({ backend, isOnGpu }: LoadedFacts): void {
  if (runsOn(backend, 'cpu') && !isOnGpu) takeBatchPolicy();
}

function identityOf(
  { backend, device, isOnGpu, card, instructionSet }: LoadedFacts,
  processes: number,
): Identity {
  const times = processes === 1 ? '' : `${processes} x `;
  return {
    backend,
    device: times + device,
    ...(isOnGpu && { isOnGpu }),
    ...(card && { card: times + card }),
    ...(instructionSet && { instructionSet }),
  };
}

/** Throws for a backend that has failed on the worker's GPU already, or is not installed. */
function checkLoadable(name: string, skipped: LoadedFacts['skipped']): void {
  const reason =
    skipped.find(({ backend }) => backend === name)?.reason ??
    (needsGpu(name) && findCuda() === undefined
      ? `The run needs it on GPUs, and '${nativeCommand('cuda')}' installs it.`
      : undefined);
  if (reason !== undefined) throw new LockstepError('backend-unavailable', reason);
}

/** The options that say how a worker reads its own `--data`. */
function dataFlagsOf(options: Options) {
  const { data, pictureSize, fields, holdOut, folders, tokenizer, columns, sheet, decimal } =
    options;
  const table = { columns, sheet, decimal };
  return {
    path: data!,
    pictureSize,
    fields,
    holdOut,
    folders,
    tokenizer,
    encoding: options.encoding,
    table,
  };
}

async function openHere(options: Options, log: Logger) {
  const loader = createLoader(() => findOwnGpu(options.gpu, process.env, log));
  const loaded = await loader.load(options.backend, options.gpu);
  const gpu = loader.gpu();
  const load = (name: BackendChoice, isOnGpu: boolean): Promise<LoadedFacts> =>
    loader.load(name, isOnGpu ? gpu : undefined);
  const create = keepVariants((run, recipe: Recipe) =>
    createCompute({ backend: backendFor(run, loader.backend()), recipe, run, warn: log.warn }),
  );
  const judge = (run: Run) => judgeSplit(loader.backend(), run, options.recipe);
  return { loaded, load, createCompute: create, judge };
}

async function openWithTeam(options: Options, log: Logger) {
  const devices = await findDevices(options, process.env, log);
  const launcher = await findLauncher();
  const start = () => startTeamProcess(launcher);
  const open = (chosen: Devices) =>
    openTeam({ ...chosen, recipeFile: options.recipe, start, clock: systemClock, log });
  const team = await open(devices).catch((error: unknown) => {
    const isOptional = options.backend === 'auto' && options.gpu === undefined;
    if (!isOptional || devices.gpus[0] === undefined || !(error instanceof LockstepError))
      throw error;
    log.warn(`The processes compute on the CPU: ${error.message}`);
    return open({ ...devices, gpus: devices.gpus.map(() => undefined) });
  });
  // The processes of a team share memory with their worker, and not with the coordinator.
  const create = async (run: Run, recipe: Recipe): Promise<Compute> => {
    const { samplesOf } = createTableReader(recipe, run);
    return supplyingSamples(await team.createCompute(run), (job) => ({
      ...job,
      table: undefined,
      next: undefined,
      samples: samplesOf(job, ascending(job.shards)) ?? job.samples,
    }));
  };
  return { ...team, createCompute: create };
}
