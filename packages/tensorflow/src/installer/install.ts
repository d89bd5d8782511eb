/**
 * The order of things: check the machine, get TensorFlow, train a step with it, and only then
 * replace what was there.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '@lockstep/shared';
import { cudaFiles } from '../native/store/cuda-files.ts';
import type { NativeKind, TensorFlowRecord } from '../native/store/installation.ts';
import { storeDirectory } from '../native/store/store-directory.ts';
import { type Trial, tryInstallation } from './check.ts';
import { downloadedBytes, downloadWheels } from './download.ts';
import { chooseWheels, type Needs } from './gpu-needs.ts';
import { supplyPackages } from './npm-packages.ts';
import { findOwnLibraries } from './own-library.ts';
import type { Pin } from './pins.ts';
import { checkKoffi, pinFor } from './platform.ts';
import { importedNames, standInDll } from './python-stand-in.ts';
import { openSources } from './sources.ts';
import { checkSpace, describeFiles, exclusively, wholeRecord } from './store.ts';
import { unpackWheel } from './unpack.ts';

export interface Request {
  readonly kind: NativeKind;
  /** The folder of a TensorFlow of the user's own. */
  readonly libtensorflow: string | undefined;
  readonly force: boolean;
}

export interface Context {
  readonly log: Logger;
  readonly signal: AbortSignal;
}

interface Plan {
  readonly needs: Needs;
  /** As the record lists them. Undefined for a TensorFlow of the user's own. */
  readonly wheels?: TensorFlowRecord['wheels'];
  /** Whether what is installed is this already. */
  readonly isMetBy: (record: TensorFlowRecord) => boolean;
  /** Returns the paths of the libraries, in the order of loading. */
  readonly obtain: (directory: string) => Promise<string[]>;
}

export async function install(request: Request, context: Context): Promise<void> {
  const { kind, force } = request;
  const { log, signal } = context;
  const { needs, wheels, isMetBy, obtain } = await makePlan(request, context);
  const target = join(storeDirectory(), kind);
  await exclusively(kind, log, async (replace) => {
    const wasIncomplete = await supplyPackages(kind, log);
    const current = force ? undefined : await wholeRecord(kind);
    if (current !== undefined && isMetBy(current))
      return log.info(
        `${wasIncomplete ? 'Done' : 'Nothing to do'}: ${target} is TensorFlow ${current.tensorflow}.`,
      );
    const record = await replace(async (directory): Promise<TensorFlowRecord & Trial> => {
      const libraries = await obtain(directory);
      signal.throwIfAborted();
      const trial = await tryInstallation(kind, { directory, libraries }, needs, log);
      const files = await describeFiles(directory, [...libraries, ...cudaFiles(directory)]);
      return {
        ...trial,
        wheels,
        libraries: files.slice(0, libraries.length).map(({ path }) => path),
        files,
      };
    });
    log.info(`Done: ${target} is TensorFlow ${record.tensorflow}.`);
    if (kind === 'cuda' && !record.gpu)
      log.info(
        `No GPU was usable just now (${record.problem}), so the step was trained on the CPU; --backend cuda will need one.`,
      );
    log.info(
      kind === 'cuda'
        ? 'New runs use it automatically, as --backend cuda.'
        : 'New runs use it where the backend jit cannot do as well, and with --backend tensorflow.',
    );
  });
}

async function makePlan({ kind, libtensorflow }: Request, context: Context): Promise<Plan> {
  if (libtensorflow !== undefined) {
    checkKoffi();
    const libraries = await findOwnLibraries(libtensorflow);
    return { needs: { wheels: [] }, isMetBy: () => false, obtain: async () => libraries };
  }
  const pin = pinFor(kind);
  const needs = await chooseWheels(pin.wheels, context.log);
  if (needs.outdated !== undefined) context.log.info(needs.outdated);
  const other = needs.wheels.find((wheel) => !pin.wheels.includes(wheel));
  if (other !== undefined)
    context.log.info(
      `${needs.older} needs an older cuDNN than other GPUs: taking ${other.version}`,
    );
  const wheels = needs.wheels.map(({ name, version }) => ({ name, version }));
  return {
    needs,
    wheels,
    // The libraries tell systems apart, which may share a project: Windows and its WSL.
    isMetBy: (record) =>
      isDeepStrictEqual(record.wheels, wheels) &&
      pin.libraries.some((path) => record.libraries?.includes(path)),
    obtain: (directory) =>
      obtainPinned(
        { ...pin, wheels: needs.wheels },
        join(storeDirectory(), `${kind}.download`),
        directory,
        context,
      ),
  };
}

async function obtainPinned(
  pin: Pin,
  downloads: string,
  directory: string,
  { log, signal }: Context,
): Promise<string[]> {
  const left = await Promise.all(pin.wheels.map((wheel) => downloadedBytes(downloads, wheel)));
  await checkSpace(left.reduce((needed, bytes) => needed - bytes, pin.diskBytes));
  await downloadWheels(pin.wheels, {
    directory: downloads,
    sources: await openSources(process.env, signal),
    log,
    signal,
  });
  log.info('Unpacking');
  for (const { file } of pin.wheels) {
    await unpackWheel(join(downloads, file), pin.libraries, directory, signal);
    await rm(join(downloads, file));
  }
  await rm(downloads, { recursive: true });
  const libraries = pin.libraries.map((member) => join(directory, member));
  if (pin.pythonDll === undefined) return libraries;
  const standIn = join(directory, pin.pythonDll);
  await writeFile(
    standIn,
    standInDll(pin.pythonDll, await importedNames(libraries.at(-1)!, pin.pythonDll)),
  );
  return [standIn, ...libraries];
}
