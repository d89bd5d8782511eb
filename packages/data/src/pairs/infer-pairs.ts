/** Decides whether a recipe reads two images in each sample, and how large these are. */
import { findScale, median } from '@lockstep/shared';
import { findPairRequest, imageFields } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { FileList, ListedFile } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import type { Extent } from '../images/formats/format.ts';
import { type ImageFile, readHeaders } from '../images/headers.ts';
import type { ImageSets } from '../images/image-dataset.ts';
import { sizeGiven } from '../images/image-size.ts';
import { findUsable, sizeChosen } from '../images/infer-images.ts';
import type { Both, PairSet, PairSets } from '../layouts/pair-set.ts';
import type { ImageSize } from '../specs/images.ts';
import type { PairLayout, PairsSpec } from '../specs/pairs.ts';
import { inferPairSplits, showSameScenes } from './infer-pair-splits.ts';
import { fitSizes } from './infer-scale.ts';
import { findMisfits, inferSides, matchedShare, recognizePairs } from './infer-sides.ts';
import { mapBoth, matchSides, splitFiles } from './match-pairs.ts';
import { splitImages } from './split-pairs.ts';

/** With more sizes than this, a size does not tell a pair from a photograph. */
const mostFileSizes = 16;

/** Throws `data-invalid` if the images have no two sides, or many cannot be used. */
export async function inferPairLayout(
  list: FileList,
  images: readonly ListedFile[],
  request: DataRequest & { readonly path: string },
  listings: Listings,
): Promise<PairLayout> {
  const { path, fields, folders = 'auto', isPrivate, labels, captions, groupBy } = request;
  const others = { labels, captions, 'group-by': groupBy, epsilon: isPrivate || undefined };
  const [flag] = Object.entries({ ...others, folders: folders !== 'auto' || undefined })
    .filter(([, value]) => value !== undefined)
    .map(([name]) => name);
  if (flag !== undefined)
    refuseData(`--${flag} does not apply to folders with two images in each sample. Drop it.`);
  const { unusable, usable } = await findUsable([{ files: images, prefix: '' }], request, listings);
  const extents = new Map(usable.map((header) => [header.path, header]));
  const files = images.filter((file) => extents.has(file.path));
  const extentOf = (file: ListedFile): Extent => extents.get(file.path)!;
  const wanted = findPairRequest(request)!;
  const isAllTest = wanted.isForScoring === true && splitFiles(files)[0].length === 0;
  const splits = request.splits ?? (isAllTest ? 'none' : undefined);
  const training = splits === undefined ? splitFiles(files)[0] : files;
  if (training.length === 0)
    refuseData(
      `${path} has only test and validation images. To train on them, give --splits none.`,
    );
  const areScaled = wanted.cropSize === undefined || request.pictureSize !== undefined;
  const search = { ...wanted, path, fields, files, training, areScaled, extentOf };
  const found = inferSides(search);
  const { sides, isPaired } = found;
  const layout = {
    ...found,
    unusable,
    ...(await inferPairSplits(list, files, found, splits, request.encoding)),
  };
  const [trained, tested] = await splitImages(list, files, layout);
  if ('half' in sides[0]) {
    const sizes = [...new Set(usable.map(({ width, height }) => `${width}x${height}`))];
    return {
      ...layout,
      isTestPaired: true,
      ...(sizes.length <= mostFileSizes && { fileSizes: sizes }),
    };
  }
  if (isPaired) {
    const sets = [trained, tested].map((some) => matchSides(some, sides, true).files);
    const misfits = findMisfits(
      mapBoth([0, 1], (_, side) => sets.flatMap((set) => set[side])),
      sides,
      search,
    );
    return { ...layout, isTestPaired: true, ...(misfits.length > 0 && { misfits }) };
  }
  if (matchedShare(tested, sides) < 1) return { ...layout, isTestPaired: false };
  const isTestPaired = await listings.once(
    ['same scenes', tested.map((file) => file.path), sides],
    () => showSameScenes(matchSides(tested, sides, true)),
  );
  return { ...layout, isTestPaired, ...(!isTestPaired && { isTestUnrelated: true }) };
}

/** Crops have a multiple of this side, so that networks can halve them several times. */
const cropStep = 16;

/** Throws `data-invalid` if the pairs have another scale than the recipe. */
export function inferPairs(
  { train, test }: PairSets,
  { sides }: PairLayout,
  request: DataRequest,
  listings: Listings,
): PairsSpec {
  const { names, cropSize } = findPairRequest(request)!;
  const headersOf = (files: readonly ListedFile[]): ImageFile[] =>
    readHeaders({ files }, new Map(), listings).map((header) =>
      'half' in sides[0] ? { ...header, width: Math.floor(header.width / 2) } : header,
    );
  const training = mapBoth(train.files, headersOf);
  const given = sizeGiven(request.pictureSize, undefined);
  const declared = imageFields(request).map(({ spec }) => spec.shape);
  const isDeclared = declared.length === 2;
  const extentsOf = (set: PairSet | undefined): Both<Extent>[] => {
    if (!train.isPaired || set === undefined) return [];
    const [inputs, targets] = mapBoth(set.files, headersOf);
    return inputs.map((input, row) => [input, targets[row]!]);
  };
  const pairs = [train, test].flatMap(extentsOf);
  const ofFiles = fitSizes(pairs, false).scale;
  const scale = (isDeclared ? findScale(declared[0]!, declared[1]!) : ofFiles) ?? 1;
  const takesCrops = cropSize !== undefined;
  const keepsSizes = takesCrops && given === undefined;
  if (keepsSizes && ofFiles !== undefined && ofFiles !== scale)
    refuseData(
      `The recipe's targets have ${scale} times the size of its inputs, but those in ${request.path} have ${ofFiles} times. Give --data pairs with the factor ${scale}.`,
    );
  const trimsTargets =
    keepsSizes &&
    pairs.some(
      ([input, target]) =>
        findScale([input.height, input.width], [target.height, target.width]) !== scale,
    );
  const ownSize = (): ImageSize =>
    sizeChosen(training[0], request.largestImage ?? Infinity) ?? sizeOf(training[0][0]!);
  const cropped = takesCrops ? chooseCrop(given ? [given] : training.flat(), cropSize) : undefined;
  const fields = mapBoth(names, (name, side) => {
    const factor = side === 0 ? 1 : scale;
    const scaled = ({ width, height, isCropped }: ImageSize): ImageSize => ({
      width: factor * width,
      height: factor * height,
      isCropped,
    });
    const [height, width, channels] = isDeclared ? declared[side]! : [];
    const inRecipe = isDeclared ? sizeOf({ width: width!, height: height! }) : undefined;
    const size = given ? scaled(given) : takesCrops ? undefined : (inRecipe ?? scaled(ownSize()));
    const read = cropped === undefined ? size! : (inRecipe ?? scaled(cropped));
    const colours = channels ?? (training[side].every(({ isGrey }) => isGrey) ? 1 : 3);
    return { name, shape: [read.height, read.width, colours] as [number, number, number], size };
  });
  return { kind: 'image-pairs', fields, takesCrops, ...(trimsTargets && { trimsTargets }) };
}

const sizeOf = ({ width, height }: Extent): ImageSize => ({ width, height, isCropped: true });

/** The asked side, or less if half of the images are smaller. */
function chooseCrop(images: readonly Extent[], asked: number): ImageSize {
  const usual = median(images.map(({ width, height }) => Math.min(width, height)));
  const side = asked <= usual ? asked : Math.max(cropStep, usual - (usual % cropStep));
  return sizeOf({ width: Math.min(asked, side), height: Math.min(asked, side) });
}

/** Mentions the recipes for image-to-image translation, if images that are read singly suit one. */
export function suggestPairRecipes({ train, test, trainingHeaders }: ImageSets): Decision[] {
  const files = [train, test].flatMap(
    (set) => set?.files.map((file) => ({ ...file, name: set.prefix + file.name })) ?? [],
  );
  const found = recognizePairs(files, trainingHeaders.sizes);
  if (found === undefined) return [];
  const recipe = found.isPaired ? 'pix2pix' : 'cyclegan';
  const summary = `${found.why}. This recipe reads each file as one sample. To translate one image into another, train with --recipe ${recipe}.`;
  return [{ topic: 'pairs', summary }];
}
