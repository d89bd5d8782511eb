/** Resolves the text of `--init-from` into an `InitSource`, which is all that later code sees. */
import { basename, dirname, join, resolve } from 'node:path';
import {
  fetchAdapter,
  fetchModel,
  findPeftAdapter,
  isPublishedModel,
  isRemote,
  type PeftAdapter,
  pinRevision,
} from '@lockstep/models/core';
import { exists, isDirectory, type Logger } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { Base } from '../../options/resolve-options.ts';
import { parseCheckpointName, stepName } from '../../storage/checkpoint/name.ts';
import { readSummary } from '../../storage/run/run-directory.ts';
import { readRunMetadata } from '../run-metadata.ts';

/** What lies at `nameOrPath`, which is a path or `hf:OWNER/NAME`. */
export type ModelLocation = { readonly nameOrPath: string } & (
  | {
      /** A run directory, or one of its checkpoints. */
      readonly kind: 'run';
      readonly directory: string;
    }
  | {
      /** A LoRA adapter of PEFT. */
      readonly kind: 'adapter';
      readonly adapter: PeftAdapter;
      /** `nameOrPath`, or the folder into which it was downloaded. */
      readonly path: string;
    }
  | {
      /** A model of TF.js Layers. */
      readonly kind: 'layersModel';
    }
  | {
      /** Safetensors or GGUF. Anything else counts as this too, and is refused when it is read. */
      readonly kind: 'published';
    }
);

export type InitSource = ModelLocation & {
  /** The value of the flag, for messages. */
  readonly text: string;
  /** The network or base of `NAME=PLACE`. Undefined for a place alone. */
  readonly name: string | undefined;
  /** `nameOrPath`, with the commit of a model from the hub. */
  readonly pinnedNameOrPath: string;
  /** The value for config.json, which means the same in any directory and at any time. */
  readonly canonical: string;
};

/**
 * Finds out what `--init-from` names. No weights of a whole model are downloaded for it.
 *
 * @param resumed The config.json of the run that is resumed, or whose model is used.
 * @returns Undefined without the flag, and for a stored run that no longer needs its source.
 */
export async function resolveInitFrom(
  { initFrom }: Pick<Options, 'initFrom'>,
  resumed: Base | undefined,
  log: Logger,
): Promise<InitSource | undefined> {
  if (initFrom === undefined) return undefined;
  const text = withRecordedCommit(initFrom, resumed?.file.initFrom);
  const { name, nameOrPath } = parseInitFrom(text);
  if (resumed !== undefined && !needsSource(resumed, canonicalText(name, nameOrPath)))
    return undefined;
  const location = await locateModel(nameOrPath, log);
  const pinnedNameOrPath = await pinRevision(nameOrPath, log);
  return {
    ...location,
    text,
    name,
    pinnedNameOrPath,
    canonical: canonicalText(name, pinnedNameOrPath),
  };
}

/** Splits a value of `--init-from`, which is `NAME=PLACE` or a place alone. */
export function parseInitFrom(text: string): Pick<InitSource, 'name' | 'nameOrPath'> {
  const [, name, nameOrPath = text] = /^([A-Za-z][A-Za-z0-9_-]{0,63})=(.+)$/s.exec(text) ?? [];
  return { name, nameOrPath };
}

function canonicalText(name: string | undefined, nameOrPath: string): string {
  const absolute = isRemote(nameOrPath) ? nameOrPath : resolve(nameOrPath);
  return name === undefined ? absolute : `${name}=${absolute}`;
}

/**
 * Replaces a branch at the hub with the commit that a resumed run began with, which its command
 * still means when the branch has moved.
 */
function withRecordedCommit(text: string, recorded: unknown): string {
  if (typeof recorded !== 'string' || !isRemote(parseInitFrom(text).nameOrPath)) return text;
  const isAnotherCommit =
    /@([0-9a-f]{40}|[0-9a-f]{64})$/.test(text) || recorded.split('@')[0] !== text.split('@')[0];
  return isAnotherCommit ? text : recorded;
}

/**
 * Whether a stored run still depends on its source. With a checkpoint it does not, and the source
 * may be gone, unless it may be a frozen base or the flag names another.
 */
function needsSource({ file, isUntrained }: Base, canonical: string): boolean {
  return (
    isUntrained === true || readRunMetadata(file).bases !== undefined || canonical !== file.initFrom
  );
}

/** Finds out what lies at a path or at `hf:OWNER/NAME`. An adapter at the hub is downloaded. */
export async function locateModel(nameOrPath: string, log: Logger): Promise<ModelLocation> {
  const path = isRemote(nameOrPath) ? await fetchAdapter(nameOrPath, log) : nameOrPath;
  if (path === undefined) return { kind: 'published', nameOrPath };
  const directory = await findRunDirectory(path);
  if (directory !== undefined) return { kind: 'run', nameOrPath, directory };
  const exported = await findExportedCheckpoint(path);
  if (exported !== undefined)
    return { kind: 'run', nameOrPath: exported, directory: join(path, '..') };
  const adapter = await findPeftAdapter(path);
  if (adapter !== undefined) return { kind: 'adapter', nameOrPath, adapter, path };
  const isLayersModel =
    !isPublishedModel(path) && (path.endsWith('.json') || (await exists(join(path, 'model.json'))));
  return { kind: isLayersModel ? 'layersModel' : 'published', nameOrPath };
}

/** Returns the run directory that a path is, or is a checkpoint of. Undefined for anything else. */
async function findRunDirectory(path: string): Promise<string | undefined> {
  const isCheckpoint =
    basename(dirname(resolve(path))) === 'checkpoints' &&
    parseCheckpointName(basename(path)) !== undefined;
  const directory = isCheckpoint ? join(path, '../..') : path;
  return (await isDirectory(join(directory, 'checkpoints'))) ? directory : undefined;
}

/** Returns the checkpoint from which a run's model/ or best-model/ was exported, if it is one. */
async function findExportedCheckpoint(path: string): Promise<string | undefined> {
  const [run, name] = [join(path, '..'), basename(resolve(path))];
  const checkpoints = join(run, 'checkpoints');
  if (!['model', 'best-model'].includes(name) || !(await isDirectory(checkpoints)))
    return undefined;
  const { steps, model, best } = (await readSummary(run)) ?? {};
  const step = name === 'model' ? (model?.step ?? steps) : best?.step;
  if (step === undefined) return undefined;
  const checkpoint = join(checkpoints, stepName(step));
  return (await exists(checkpoint)) ? checkpoint : undefined;
}

/** Returns the path of a model's files. One from the hub is downloaded, unless it is cached. */
export async function localPath(location: ModelLocation, log: Logger): Promise<string> {
  if (location.kind === 'adapter') return location.path;
  return isRemote(location.nameOrPath) ? fetchModel(location.nameOrPath, log) : location.nameOrPath;
}
