/** Reads a split of the data, as its plan says. */
import { LockstepError, type Logger } from '@lockstep/shared';
import { openChats } from '../chats/chat-dataset.ts';
import { storedClassOrder, withClassOrder, withNamedCategories } from '../common/class-order.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset } from '../common/dataset.ts';
import { isModule } from '../common/file-kinds.ts';
import { checkGroupBy, groupByOf } from '../common/groups.ts';
import { openSampleArrays } from '../images/sample-arrays.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { FoundSets, UnderstoodData } from './detect-files.ts';
import {
  createDetector,
  type DataPlan,
  isPacked,
  readsCaptions,
  withUsablePictures,
} from './detector.ts';
import { openArrays } from './readers.ts';
import { openIdx } from '../arrays/idx-dataset.ts';
import { openPictures } from '../images/picture-dataset.ts';
import { sizeGiven } from '../images/picture-size.ts';
import { independentReading, readsIndependently } from '../common/private-reading.ts';
import { withGroupsOfField, withHeldOut, withNames } from '../common/selection.ts';
import { openMedia } from '../media/media-dataset.ts';
import { openText } from '../text/text-dataset.ts';
import type { OpenOptions } from '../text/token-file.ts';

/**
 * Opens a split of a data set. Throws `data-invalid`, or `disk` if text has too many tokens for
 * memory, and they cannot be written.
 */
export async function openDataset(
  request: DataRequest | DataPlan,
  opening: OpenOptions = {},
): Promise<Dataset> {
  const { path, fields, holdOut, recipe } = request;
  const split = holdOut === undefined ? request.split : 'train';
  const isIndependent = readsIndependently(request);
  const decided = (dataset: Dataset, before: Dataset['decisions'] = []): Dataset => {
    const decisions = [
      ...before,
      ...(dataset.decisions ?? []),
      ...(isIndependent ? [independentReading] : []),
    ];
    if (request.split === 'train') checkGroupBy(request, { ...dataset, decisions });
    return { ...dataset, decisions };
  };
  const renamed = (stored: Dataset): Dataset =>
    withClassOrder(
      fields === undefined ? stored : withNames(stored, fields),
      request.classOrder ?? storedClassOrder(request.understood),
    );
  const selected = (stored: Dataset): Dataset => {
    const named = withGroupsOfField(
      renamed(stored),
      holdOut === undefined ? undefined : groupByOf(request),
    );
    const read =
      request.isPrivate === true && recipe !== undefined
        ? withNamedCategories(named, recipe)
        : named;
    return holdOut === undefined ? read : withHeldOut(read, holdOut, request.split, isIndependent);
  };
  if (path === undefined) return decided(selected(await openIdx(split)));
  const located = { ...request, path, split };
  const found = await withUsablePictures(await filesOf(located, opening.say), request);
  if (found.format === 'media')
    return decided(renamed(await openMedia(found, { ...request, path }, opening)), found.decisions);
  if (found.format === 'text' && !isPacked(request) && request.isPrivate === true)
    refuseData(
      `--epsilon protects single samples, and those of ${path} are windows of one text: a sentence is in many. Fine-tune on chats instead.`,
    );
  const dataset =
    found.format === 'text'
      ? await (isPacked(request) ? openChats : openText)(found.texts, request, opening)
      : selected(
          await (found.format === 'arrays' ? openArrays(found, located) : openSet(found, located)),
        );
  const paths =
    found.format === 'text'
      ? found.texts.paths
      : found.format === 'arrays'
        ? found.paths
        : found.train.files.map((file) => file.path);
  return decided({ ...dataset, paths }, found.decisions);
}

/**
 * Whether the data is known to have a test split that evaluations can read. Decodes no image,
 * tokenizes no text, and asks no data module, whose code may download the split.
 */
export async function hasTestSplit(request: DataRequest | DataPlan): Promise<boolean> {
  const { path, holdOut } = request;
  if (path === undefined || holdOut !== undefined) return true;
  if (isModule(path)) return false;
  try {
    const found = await filesOf({ ...request, path, split: 'test' });
    // Of text and media without a test split, a share is held out.
    if (found.format !== 'arrays')
      return found.format === 'text' || found.format === 'media' || found.test !== undefined;
    // Only its content tells whether an .npz file has the split, or a table the column that is
    // predicted.
    (await openArrays(found, { ...request, split: 'test' })).close();
    return true;
  } catch (error) {
    if (error instanceof LockstepError) return false;
    throw error;
  }
}

/**
 * The files of the request's split: from its plan or, for data that is opened once, searched now.
 */
async function filesOf(
  request: (DataRequest | DataPlan) & { path: string },
  say?: Logger,
): Promise<UnderstoodData> {
  const found =
    'found' in request ? request.found![request.split] : await createDetector(say).find(request);
  if (found.format === 'refused') throw new LockstepError(found.code, found.sentence);
  return found;
}

async function openSet(found: FoundSets, request: DataRequest): Promise<Dataset> {
  const { path, split, pictureSize, recipe, largestPicture: largest, understood } = request;
  const set =
    found[split] ??
    refuseData(
      `${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or name one with --splits test=FOLDER.`,
    );
  const groups = set.groups && { keys: set.groups, classes: set.labels?.numbers };
  if (found.format === 'sample-arrays') return { ...openSampleArrays(set), groups };
  const pictures = await openPictures(set, found.train, {
    size: sizeGiven(pictureSize, recipe ?? { real: request.earlierImages }),
    largest,
    trainingHeaders: found.trainingHeaders!,
    readsCaptions: readsCaptions(request),
    understood,
  });
  return { ...pictures, groups };
}
