/**
 * Finds out once what `--data` holds. The result is a part of the run's plan, which readers follow
 * without searching.
 */
import { type ErrorCode, LockstepError, type Logger } from '@lockstep/shared';
import { readsPackedRows } from '../chats/chat-dataset.ts';
import { kindReadBy } from '../common/data-kind.ts';
import type { DataRequest, MediumChoices } from '../common/data-request.ts';
import type { Split } from '../common/dataset.ts';
import { createListings } from '../common/listings.ts';
import { captionField } from '../images/caption-field.ts';
import { usablePictures } from '../images/usable-pictures.ts';
import { mediumOf } from '../media/recipe-medium.ts';
import { type DataSearch, understandData, type UnderstoodData } from './detect-files.ts';

/** Why a split cannot be read. That matters only to whoever opens it. */
export interface Refusal {
  readonly format: 'refused';
  readonly code: ErrorCode;
  readonly sentence: string;
}

/**
 * A request, and what was found for it. Plain JSON, so a thread can be sent it. Both splits are
 * opened with it.
 */
export interface DataPlan extends DataRequest {
  /**
   * The files of each split, with their reader, or their labels and captions. Undefined for the
   * bundled MNIST.
   */
  readonly found: Readonly<Record<Split, UnderstoodData | Refusal>> | undefined;
}

type RequestWithPath = DataRequest & { readonly path: string };

export interface Detector {
  /** Finds the files of the request's split. Throws `data-invalid` or `disk`. */
  find(request: RequestWithPath): Promise<UnderstoodData>;
  /**
   * Finds both splits, and checks their images. Throws if the training split cannot be read.
   */
  plan(request: DataRequest): Promise<DataPlan>;
}

export const isPacked = ({ recipe, packing }: DataRequest): boolean =>
  recipe === undefined ? packing !== undefined : readsPackedRows(recipe);

function mediumWanted({ recipe, medium }: DataRequest): MediumChoices | undefined {
  const format = recipe && mediumOf(recipe)?.format;
  return format === undefined ? medium : { kind: format.kind };
}

/**
 * Returns the kind of data that the recipe reads; media are searched as images are. Undefined for a
 * recipe function that has not been called yet, which may read anything.
 */
const kindWanted = (request: DataRequest): DataSearch['wanted'] =>
  isPacked(request)
    ? 'text'
    : mediumWanted(request)?.kind === undefined
      ? kindReadBy(request.recipe, request.fields)
      : 'pictures';
export const readsCaptions = ({ recipe }: DataRequest): boolean =>
  recipe === undefined || Object.hasOwn(recipe.data ?? {}, captionField);

/**
 * A detector serves one run. It is asked before there is a recipe and after, since a recipe may
 * want other files of a mixed folder, and goes to the disk only for what it has not seen. `say`
 * gets a sentence before archives are unpacked.
 */
export function createDetector(say?: Logger): Detector {
  const listings = createListings();
  /**
   * Folders with a file for each sample, which may be large, by the options with which they were
   * found.
   */
  const sets = new Map<string, UnderstoodData>();
  const checked = new Map<UnderstoodData, UnderstoodData>();

  async function find(request: RequestWithPath): Promise<UnderstoodData> {
    const { path, folders, include, exclude, splits, labels, captions, groupBy, holdOut } = request;
    const search = {
      ...request,
      listings,
      wanted: kindWanted(request),
      readsCaptions: readsCaptions(request),
      medium: mediumWanted(request),
    };
    const keyFor = (withCaptions: boolean): string =>
      JSON.stringify([
        path,
        folders,
        include,
        exclude,
        splits,
        labels,
        captions,
        groupBy,
        holdOut,
        search.wanted ?? 'pictures',
        search.medium?.kind ?? withCaptions,
      ]);
    const found = sets.get(keyFor(search.readsCaptions)) ?? (await understandData(search, say));
    if (found.format === 'pictures' || search.medium?.kind !== undefined)
      sets.set(keyFor(search.readsCaptions), found);
    // Images without captions are the same for a recipe that reads none.
    if (found.format === 'pictures' && found.train.captions === undefined)
      sets.set(keyFor(false), found);
    return found;
  }

  return {
    find,
    async plan(request) {
      const { path } = request;
      if (path === undefined) return { ...request, found: undefined };
      const files = await find({ ...request, path, split: 'train' });
      const train = checked.get(files) ?? (await withUsablePictures(files, request));
      checked.set(files, train);
      const test =
        'train' in train ? train : await find({ ...request, path, split: 'test' }).catch(refusalOf);
      return { ...request, found: { train, test } };
    },
  };
}

/** Leaves out the images that cannot be used, unless that has been done. Throws `data-invalid`. */
export async function withUsablePictures(
  found: UnderstoodData,
  request: DataRequest,
): Promise<UnderstoodData> {
  if (found.format !== 'pictures' || found.trainingHeaders !== undefined) return found;
  const { decisions, ...usable } = await usablePictures(found, request);
  return { ...found, ...usable, decisions: [...(found.decisions ?? []), ...decisions] };
}

function refusalOf(error: unknown): Refusal {
  if (error instanceof LockstepError)
    return { format: 'refused', code: error.code, sentence: error.message };
  throw error;
}
