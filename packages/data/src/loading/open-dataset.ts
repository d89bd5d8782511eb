/** Opens the data set that `--data` and the options beside it describe. */
import { openChats, readsPackedRows } from '../chats/chat-dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { captionField } from '../images/caption-field.ts';
import { kindReadBy } from '../common/data-kind.ts';
import type { Dataset } from '../common/dataset.ts';
import { findData, type FoundSamples } from './find-data.ts';
import { openIdx } from '../arrays/idx-dataset.ts';
import { openPictures } from '../images/picture-dataset.ts';
import { sizeGiven } from '../images/picture-size.ts';
import { withHeldOut, withNames } from '../common/selection.ts';
import { openText } from '../text/text-dataset.ts';
import type { OpenOptions } from '../text/token-file.ts';

/** Opens a split of a data set. Throws `data-invalid`, or `disk` if text has too many tokens for memory, and they cannot be written. */
export async function openDataset(request: DataRequest, opening: OpenOptions = {}): Promise<Dataset> {
  const { path, fields, holdOut, folders, understood, table } = request;
  const split = holdOut === undefined ? request.split : 'train';
  const isPacked = request.recipe === undefined ? request.packing !== undefined : readsPackedRows(request.recipe);
  const wanted = isPacked ? 'text' : kindReadBy(request.recipe, fields);
  const found = path === undefined ? undefined : await findData({ path, split, folders, understood, table, fields, wanted });
  if (found?.format === 'text') return (isPacked ? openChats : openText)(found.texts, request, opening);
  const stored = found === undefined ? await openIdx(split) : await openStored(found, request);
  const named = fields === undefined ? stored : withNames(stored, fields);
  return holdOut === undefined ? named : withHeldOut(named, holdOut, request.split);
}

async function openStored(found: FoundSamples, { pictureSize, recipe, largestPicture: largest, folders }: DataRequest): Promise<Dataset> {
  const openFolder = (folder: string, training: string | undefined): Promise<Dataset> => {
    // A recipe that is a function of the data is not known yet.
    const readsCaptions = recipe === undefined || Object.hasOwn(recipe.data ?? {}, captionField);
    return openPictures(folder, { size: sizeGiven(pictureSize, recipe), largest, training, readsCaptions, isFlat: folders === 'none' });
  };
  const dataset = found.format === 'arrays' ? await found.open() : await openFolder(found.folder.path, found.trainingFolder);
  return found.notes.length === 0 ? dataset : { ...dataset, notes: [...found.notes, ...(dataset.notes ?? [])] };
}
