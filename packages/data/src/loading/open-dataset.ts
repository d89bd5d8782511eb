/** Opens the data set that `--data` and the options beside it describe. */
import { openChats, readsPackedRows } from '../chats/chat-dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { captionField } from '../images/caption-field.ts';
import { kindReadBy } from '../common/data-kind.ts';
import type { Dataset } from '../common/dataset.ts';
import { openSampleArrays } from '../images/sample-arrays.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type FoundSets, understandData } from './understand-data.ts';
import { openIdx } from '../arrays/idx-dataset.ts';
import { openPictures } from '../images/picture-dataset.ts';
import { sizeGiven } from '../images/picture-size.ts';
import { withNamedCategories } from '../common/named-categories.ts';
import { withHeldOut, withNames } from '../common/selection.ts';
import { openText } from '../text/text-dataset.ts';
import type { OpenOptions } from '../text/token-file.ts';

/** Opens a split of a data set. Throws `data-invalid`, or `disk` if text has too many tokens for memory, and they cannot be written. */
export async function openDataset(request: DataRequest, opening: OpenOptions = {}): Promise<Dataset> {
  const { path, fields, holdOut, recipe } = request;
  const split = holdOut === undefined ? request.split : 'train';
  const selected = (stored: Dataset): Dataset => {
    const named = fields === undefined ? stored : withNames(stored, fields);
    const read = request.isPrivate === true && recipe !== undefined ? withNamedCategories(named, recipe) : named;
    return holdOut === undefined ? read : withHeldOut(read, holdOut, request.split);
  };
  if (path === undefined) return selected(await openIdx(split));
  // A recipe that is a function of the data is not known yet.
  const readsCaptions = recipe === undefined || Object.hasOwn(recipe.data ?? {}, captionField);
  const isPacked = recipe === undefined ? request.packing !== undefined : readsPackedRows(recipe);
  const wanted = isPacked ? 'text' : kindReadBy(recipe, fields);
  const found = await understandData({ ...request, path, split, readsCaptions, wanted }, opening.say);
  if (found.format === 'text' && !isPacked && request.isPrivate === true)
    refuseData(
      `--epsilon protects single samples, and those of ${path} are windows of one text: a sentence is in many. Fine-tune on chats instead.`,
    );
  const dataset =
    found.format === 'text'
      ? await (isPacked ? openChats : openText)(found.texts, request, opening)
      : selected(await (found.format === 'arrays' ? found.open() : openSet(found, { ...request, path, split }, readsCaptions)));
  return { ...dataset, decisions: [...(found.decisions ?? []), ...(dataset.decisions ?? [])] };
}

async function openSet(found: FoundSets, request: DataRequest & { path: string }, readsCaptions: boolean): Promise<Dataset> {
  const { path, split, pictureSize, recipe, largestPicture: largest, understood } = request;
  const set =
    found[split] ??
    refuseData(`${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or name one with --splits test=FOLDER.`);
  if (found.format === 'sample-arrays') return openSampleArrays(set);
  return openPictures(set, found.train, { size: sizeGiven(pictureSize, recipe), largest, readsCaptions, understood });
}
