/**
 * Opens the training split before there is a recipe: to choose one, and to describe the data to it.
 */
import {
  type DataInput,
  type DeviceKind,
  LockstepError,
  type Needs,
  type Logger,
  type Settings,
} from '@lockstep/shared';
import {
  type DataRequest,
  type Dataset,
  type DatasetSpec,
  holdsArrays,
  inputsOfImages,
  type Listings,
  loadDataset,
  mediumFormatOf,
  planData,
} from '@lockstep/data/core';
import { namesSet } from '../options/settings.ts';
import { type DataFlags, requestOf, tableChoicesOf } from '../training/data/open-data.ts';
import { describeInherited, type EarlierRun } from './fine-tuning/earlier-run.ts';
import { neededPairs, needsClasses, readSide } from './recipe-needs.ts';

/**
 * The longest side, in pixels, of images whose size is chosen. Twice the side takes a network four
 * times as long.
 */
const defaultLargestSide = { gpu: 64, cpu: 32 } as const;

/** The needs of a recipe function, with the flags and settings that it will get. */
interface SplitRequest {
  readonly flags: DataFlags;
  readonly needs: Needs;
  readonly settings: Settings;
  /** What the recipe is expected to read. Without it, arrays are described as they are stored. */
  readonly draftInputs?: readonly DataInput[] | undefined;
}

export type TrainingSplit = ReturnType<typeof createTrainingSplit>;

export function createTrainingSplit(listings: Listings, devices: DeviceKind, log: Logger) {
  let dataset: Dataset | undefined;
  let spec: DatasetSpec | undefined;
  const open = async (
    options: DataFlags,
    needs: Pick<Needs, 'target' | 'columns'>,
    reading: Pick<
      DataRequest,
      'largestImage' | 'earlierImages' | 'medium' | 'pairs' | 'findsClasses' | 'draftInputs'
    > = {},
  ): Promise<Dataset> => {
    if (options.data === undefined) await checkMnistFits(reading);
    const largestImage = reading.largestImage ?? defaultLargestSide[devices];
    const request = {
      ...requestOf(options, 'train'),
      table: {
        ...tableChoicesOf(options, Boolean(needs.target)),
        isGenerated: needs.columns === 'counts',
      },
      ...reading,
      largestImage,
    };
    if (dataset !== undefined) return dataset;
    const plan = await planData(request, listings);
    spec = plan.spec;
    return (dataset = await loadDataset(plan, { logLine: log.info }));
  };
  const close = (): void => {
    dataset?.close();
    dataset = undefined;
  };
  return {
    listings,
    /** Opens the data as a recipe gets it that predicts a column, or the class of an image. */
    open: (flags: DataFlags, areImages = false): Promise<Dataset> =>
      open(
        flags,
        { target: true },
        areImages ? { findsClasses: true, draftInputs: inputsOfImages } : {},
      ),
    /**
     * Opens it for a recipe function, in the form that an earlier run gave to its data. Returns the
     * flags that the data or that run has filled in.
     */
    async openFor({ flags, needs, settings, draftInputs }: SplitRequest, earlier?: EarlierRun) {
      const isResized =
        typeof needs.largestSide === 'string' && namesSet(flags).includes(needs.largestSide);
      const before = isResized ? undefined : earlier;
      const sized = { ...flags, pictureSize: flags.pictureSize ?? before?.options.pictureSize };
      const reading = {
        largestImage: readSide(needs.largestSide, settings),
        earlierImages: before?.about.given?.data.image,
        medium: await chooseMedium(needs, settings, earlier),
        pairs: neededPairs(needs, settings),
        findsClasses: needsClasses(needs, settings),
        draftInputs,
      };
      // Arrays may have been opened with other images and classes, to choose or to draft a recipe.
      if (spec !== undefined && holdsArrays(spec)) close();
      const first = await open(sized, needs, reading);
      const choices =
        before === undefined
          ? {}
          : (await import('./tables/earlier-table.ts')).tableOptionsAsIn(
              before,
              first,
              spec!,
              sized,
            );
      const filledIn = { ...choices, pictureSize: first.pictureSize ?? sized.pictureSize };
      if (Object.keys(choices).length === 0) return { dataset: first, filledIn };
      log.info(describeInherited(before!, choices));
      close();
      return { dataset: await open({ ...flags, ...filledIn }, needs), filledIn };
    },
    /** Whether the data is known to hold no arrays, whose reading depends on the recipe's inputs. */
    lacksArrays: () => spec !== undefined && !holdsArrays(spec),
    unusable: (): NonNullable<Dataset['unusable']> => dataset?.unusable ?? [],
    close,
  };
}

/** Throws `usage` for a recipe that cannot train without `--data`. */
async function checkMnistFits(reading: Pick<DataRequest, 'medium' | 'pairs'>): Promise<void> {
  if (reading.medium !== undefined) {
    const { kind, nouns } = await loadMedium(reading.medium.kind!);
    throw new LockstepError(
      'usage',
      `The recipe learns ${kind}: give --data a folder of ${nouns.source}s.`,
    );
  }
  if (reading.pairs !== undefined)
    throw new LockstepError(
      'usage',
      'The recipe translates one image into another: give --data a folder with both, such as trainA and trainB (docs/guides/images.md).',
    );
}

const loadMedium = async (kind: string) => (await import('@lockstep/data/media')).mediumNamed(kind);

/**
 * The medium that a recipe needs. It keeps the format of an earlier run, unless a setting that
 * decides it has changed.
 */
async function chooseMedium(
  { medium: kind }: Needs,
  settings: Settings,
  earlier: EarlierRun | undefined,
): Promise<DataRequest['medium']> {
  if (kind === undefined) return undefined;
  const before = earlier?.about.given;
  const format = before && mediumFormatOf(before);
  const isKept =
    format?.kind === kind &&
    Object.keys((await loadMedium(kind)).settings).every(
      (name) => settings[name] === before!.settings[name],
    );
  return { kind, settings, format: isKept ? format : undefined };
}
