/**
 * Offers to download TensorFlow before a new run that would be slow without it, since `jit` cannot
 * compute it. Where nobody can be asked, it names the command.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import {
  childEnvironment,
  elementCount,
  type Logger,
  needsGpu,
  sizeText,
  traitsOf,
  visibleGpus,
} from '@lockstep/shared';
import {
  downloadBytes,
  isInStore,
  isNativeInstalled,
  nativeCommand,
  type NativeKind,
  whyNoJit,
} from '@lockstep/tensorflow';
import type { Options } from '../../options/option-table.ts';
import { type BackendFlags, orderBackends } from '../backend-order.ts';
import { whyNot } from './backend-check.ts';

/** Asks the user for yes or no. */
export type Confirm = (question: string) => Promise<boolean>;

interface Work {
  readonly totalSteps: number;
  readonly run: { readonly batchSize: number };
  readonly dataset: {
    readonly fields: readonly { readonly shape: readonly number[]; readonly dtype: string }[];
  };
}

interface OfferOptions {
  readonly log: Pick<Logger, 'info' | 'warn'>;
  /** Absent without a terminal. */
  readonly confirm?: Confirm | undefined;
  readonly stop: Promise<unknown>;
}

const thisMachine = {
  hasGpu: async (): Promise<boolean> => (await visibleGpus(process.env).catch(() => [])).length > 0,
  isInstalled: (kind: NativeKind): boolean => isNativeInstalled(kind),
  /** Whether `cuda` has only the addon of tfjs-node-gpu, and that fails, as it does without CUDA 11. */
  hasFailingAddon: async (): Promise<boolean> =>
    !isInStore('cuda') && (await whyNot('cuda', process.env)) !== undefined,
  hasJit: (): boolean => whyNoJit() === undefined,
  downloadBytes,
  install: runInstaller,
};

/**
 * A run that reads more values takes minutes on `wasm`. `digits`, which takes less than one, reads
 * half as many.
 */
const manyValues = 2e8;
/** A token stands for the values of its embedding, which are at least as many. */
const valuesOfToken = 64;
/** With fewer steps, a pretrained model is only being tried. */
const manySteps = 100;

/**
 * Creates the offer to install native TensorFlow. Each kind is offered once. `isNew`: whether the
 * run is neither resumed nor repeated, which keep their backend.
 */
export function createNativeOffer(
  options: Pick<Options, 'spawn' | 'backend' | 'initFrom' | 'steps'> & BackendFlags,
  isNew: boolean,
  { log, confirm, stop }: OfferOptions,
  machine = thisMachine,
) {
  const { spawn: spawns, backend, initFrom, steps = Infinity } = options;
  const offered = new Set<NativeKind>();
  const isMissing = async (kind: NativeKind): Promise<boolean> =>
    !machine.isInstalled(kind) || (kind === 'cuda' && (await machine.hasFailingAddon()));
  const offer = async (kind: NativeKind, why: string): Promise<void> => {
    const bytes = machine.downloadBytes(kind);
    if (offered.has(kind) || bytes === undefined) return;
    offered.add(kind);
    const command = `'${nativeCommand(kind)}' installs it (${sizeText(bytes)} to download).`;
    // Who looks for a GPU, or for a backend by its name, says by itself what is missing.
    if (confirm === undefined)
      return kind === 'tensorflow' && backend === 'auto'
        ? log.info(`${why} ${command}`)
        : undefined;
    if (
      !(await Promise.race([
        confirm(`${why} Download it now (${sizeText(bytes)}, once)?`),
        stop.then(() => false),
      ]))
    )
      log.info(`${command}${backend === 'auto' ? ' With --backend wasm, you are not asked.' : ''}`);
    else if (!(await machine.install(kind, stop)))
      log.warn('TensorFlow was not installed: going on without it.');
  };
  const offerForCpu = async (): Promise<void> => {
    if (
      machine.isInstalled('tensorflow') ||
      (orderBackends(options).backends.some((name) => traitsOf(name).generatesCode) &&
        machine.hasJit()) ||
      (machine.isInstalled('cuda') && (await machine.hasGpu()) && !(await isMissing('cuda')))
    )
      return;
    await offer(
      'tensorflow',
      'This run takes long on WebAssembly, and TensorFlow trains several times as fast.',
    );
  };
  return {
    /**
     * For what is known before the data is read: a GPU, which decides the run's defaults; a backend
     * by its name; a pretrained model.
     */
    async atStart(): Promise<void> {
      if (!spawns || !isNew) return;
      const { library } = traitsOf(backend);
      if (library === 'tensorflow' && (await isMissing(library)))
        return offer(library, `--backend ${backend} needs TensorFlow, which is not installed.`);
      const lacksJit = orderBackends(options).gpuBackends.every(needsGpu) || !machine.hasJit();
      const mayUseGpu =
        confirm !== undefined && (backend === 'auto' ? lacksJit : library === 'cuda');
      if (mayUseGpu && (await isMissing('cuda')) && (await machine.hasGpu()))
        await offer(
          'cuda',
          'This machine has an NVIDIA GPU, for which this run needs TensorFlow with CUDA.',
        );
      if (backend === 'auto' && initFrom !== undefined && steps >= manySteps) await offerForCpu();
    },
    /** For a run whose length is known. */
    async before(work: Work): Promise<void> {
      if (spawns && isNew && backend === 'auto' && valuesRead(work) >= manyValues)
        await offerForCpu();
    },
  };
}

/**
 * An estimate of a run's work: the size of its networks is known only when workers have built them.
 */
function valuesRead({ totalSteps, run, dataset }: Work): number {
  const values = dataset.fields.map(
    ({ shape, dtype }) =>
      elementCount(shape) * (dtype === 'int32' && shape.length > 0 ? valuesOfToken : 1),
  );
  return totalSteps * run.batchSize * values.reduce((sum, each) => sum + each, 0);
}

/**
 * Resolves with whether it has succeeded. It shows its own progress and errors, and each of its
 * steps has a deadline.
 */
async function runInstaller(kind: NativeKind, stop: Promise<unknown>): Promise<boolean> {
  const program = createRequire(import.meta.url).resolve('@lockstep/tensorflow/lockstep-native');
  const child = spawn(process.execPath, [program, ...(kind === 'cuda' ? ['--cuda'] : [])], {
    env: childEnvironment(),
    stdio: ['ignore', 2, 2],
  });
  void stop.then(() => child.kill());
  const [code] = (await once(child, 'close')) as [number | null];
  return code === 0;
}
