/**
 * The files that Lockstep writes into a run directory. Whatever moves, deletes or mirrors files
 * asks this table, and deletes none that it does not list. Pure.
 */
import { tokenizerConfigName } from '@lockstep/data/core';
import { tokenizerName } from '@lockstep/shared';
import { parseCheckpointName, stepName } from '../checkpoint/name.ts';
import { leaseName } from '../disk/lease.ts';
import { checkpointRequestName } from './checkpoint-request.ts';
import { evaluationsName, eventsName, lossesName } from './line-files.ts';
import { secretName } from './privacy-secret.ts';

export const configName = 'config.json';
export const summaryName = 'summary.json';
export const logName = 'coordinator.log';
/** Says where the directory was when it last took charge of its mirror. */
export const homeName = 'mirrored-from.json';
/** In a folder that is a link or a mount, says which run directory may write there. */
export const ownerName = '.owner.json';
/** Says how far the mirror is. */
export const mirrorStateName = 'mirror-state.json';
/** The folder with copies of frozen bases, in a mirror and in a run that was restored from one. */
export const basesFolder = 'bases';
/** The folder with the run's copy of its recipe, if that is a file. */
export const recipeFolder = 'recipe-copy';
/** In model/ and best-model/: describes the model, so that it loads without its run. */
export const modelDescriptionName = 'lockstep-model.json';
/** Holds a run directory for each rollback, with the steps that it gave up. */
export const setAsideFolder = 'set-aside';
export const previewFolders = { png: 'grids', txt: 'texts' } as const;
export type PreviewFormat = keyof typeof previewFolders;

export const lineFiles = [lossesName, evaluationsName, eventsName] as const;
const setAsideRun = /^set-aside\/\d+-step-\d+\//;

const fileTable = {
  /** A checkpoint is of no use without these. */
  input: [configName, tokenizerName, tokenizerConfigName, /^recipe-copy\//],
  lines: lineFiles,
  checkpoint: [
    /^checkpoints\/step-\d+(-round-\d+)?\/([^/]+\.bin|(checkpoint|history)\.json|keep|rescued)$/,
  ],
  preview: [/^(grids|texts)\/step-\d{6,15}\.(png|txt|csv|wav|gif)$/],
  /** What `sample` and `evaluate` made of a checkpoint. Somebody asked for it, so it is never deleted. */
  report: [/^(samples|evaluation)\/step-\d{6,15}-seed-\d+[^/]*\//],
  /** Written at the end of a run, the summary last. */
  result: [
    summaryName,
    /^(best-)?model\/[^/]+\/(model\.json|weights\.bin|state\.bin)$/,
    /^(best-)?model\/((lockstep-model|tokenizer|tokenizer_config)\.json$|recipe-copy\/)/,
  ],
  log: [
    logName,
    /^(coordinator\.log\.1|workers\/[^/]+\.log(\.1)?)$/,
    /^trace(\.term-\d+)?\.json$/,
    /^tensorboard\/events\.out\.tfevents\.\d+$/,
    /^losses\.before-step-\d+(-\d+)?\.jsonl$/,
  ],
  base: [/^bases\/[^/]+$/],
  /** Files that belong to one process or place, or must not leave the machine. */
  local: [
    leaseName,
    checkpointRequestName,
    secretName,
    homeName,
    mirrorStateName,
    `checkpoints/${ownerName}`,
    `${setAsideFolder}/${ownerName}`,
  ],
  setAside: [setAsideRun],
} as const;

/** The folders at the top of a run directory that the table covers, without checkpoints/ and set-aside/. */
export const listedFolders: readonly string[] = [
  ...Object.values(previewFolders),
  recipeFolder,
  basesFolder,
  'samples',
  'evaluation',
  'workers',
  'tensorboard',
  'model',
  'best-model',
];

export type FileRole = keyof typeof fileTable;

/** The role of a file, by its path within the run directory. */
export function roleOf(path: string): FileRole | undefined {
  return (Object.keys(fileTable) as FileRole[]).find((role) =>
    fileTable[role].some((each) => (typeof each === 'string' ? each === path : each.test(path))),
  );
}

/** Whether a file is never mirrored, be it of the run or of one that it has set aside. */
export function isLocal(path: string): boolean {
  return roleOf(path.replace(setAsideRun, '')) === 'local';
}

/** Returns the path, within the run directory, of a step's preview or of the file beside it. */
export function previewPath(step: number, format: PreviewFormat, ending: string = format): string {
  return `${previewFolders[format]}/${stepName(step)}.${ending}`;
}

const stepIn = (path: string): number => Number(/\d+/.exec(path)![0]);

/** Whether a file is the preview of a later step than `step`, or lies beside one. */
export function isPreviewAfter(path: string, step: number): boolean {
  return roleOf(path) === 'preview' && stepIn(path) > step;
}

/** Whether a file is a preview, a sample or a score of a later step than `step`. */
export function describesStepAfter(path: string, step: number): boolean {
  return isPreviewAfter(path, step) || (roleOf(path) === 'report' && stepIn(path) > step);
}

/** The name of the checkpoint that a file belongs to, if any. */
export function checkpointOf(path: string): string | undefined {
  const name = /^checkpoints\/([^/]+)\//.exec(path)?.[1];
  return name !== undefined && parseCheckpointName(name) !== undefined ? name : undefined;
}
