/**
 * This package's exports to the coordinator and the workers. Workers load it only if they read
 * data: decoders take time to load.
 */
export { isCaption } from './images/caption-field.ts';
export { maximumResidentBytes, residentFile } from './common/data-file.ts';
export type { Dataset, DatasetInfo, Field, PixelImage, Split } from './common/dataset.ts';
export { fieldBytes, sha256ToCompare } from './common/dataset.ts';
export { type DataDescription, describeData } from './loading/infer-kind.ts';
export { classesOfRows, givenData } from './loading/field-specs.ts';
export { countClasses, measureImages } from './loading/image-statistics.ts';
export { labelsTopic } from './common/label-values.ts';
export { inputsOfImages } from './pixels/infer-pixels.ts';
export { leftOutLabelsTopic } from './labels/class-labels.ts';
export { fileDataset } from './common/file-dataset.ts';
export { openIdx } from './arrays/idx-dataset.ts';
export type { DataRequest, TableChoices } from './common/data-request.ts';
export { hasTestSplit, openDataset } from './loading/open-dataset.ts';
export { copyWindow, layOverWhite, toPixels, toRaster } from './images/pixels.ts';
export { scaleInto } from './images/resize.ts';
export {
  type PictureSpec,
  readImageFile,
  readPicture,
  readImageSize,
} from './images/read-image.ts';
export { isBlackAndWhite, numbersIn, readAs, readColumns } from './common/reading.ts';
export {
  batchBytes,
  checkFields,
  checkValues,
  createSampleReader,
  darkImages,
  fieldOf,
} from './common/samples.ts';
export { cachedSha256 } from './common/cache.ts';
export { parseTokenizer, textEndings, tokenizerOfParts } from './text/tokenizer-file.ts';
export { readTokenizer, type StoredTokenizer, tokenizerOf } from './text/stored-tokenizer.ts';
export { createIdStream } from '@lockstep/shared';
export { formerRulesOf, newestReading } from './legacy/former-rules.ts';
export { fromStored, type StoredData, toStored, wasIndependent } from './legacy/stored-data.ts';
export { type Decision, sentenceOf, type DataDecisions } from './common/understanding.ts';
/** The released name of `DataDecisions`. */
export type { DataDecisions as Understanding } from './common/understanding.ts';
export type { RasterImage } from './images/formats/format.ts';
export type { ImageSize } from './images/spec.ts';
export { addMetadata, readMetadata } from './images/metadata.ts';
export { loadTestPairs, type TestPairFlags } from './load-test-pairs.ts';
export { encodeJpeg } from './images/formats/jpeg.ts';
export {
  listImages,
  type NewSample,
  type NewSamples,
  type SampleSource,
  sampleSourceFor,
} from './loading/new-samples.ts';
export type { ModelSample } from './tables/new-rows.ts';
export { readsPackedRows } from './chats/chat-dataset.ts';
export { servedChatOf } from './chats/serving.ts';
export type { KnownChats } from './chats/spec.ts';
export { knownChatsOf } from './legacy/texts.ts';
export {
  type ChatFormat,
  chatFormatOf,
  readTokenizerConfig,
  tokenizerConfigName,
} from './chats/chat-format.ts';
export type { ChatFacts } from './common/dataset.ts';
export { checkPath, UnfitDataError } from './common/refuse-data.ts';
export { type ClassOrder, classOrderTopic } from './common/class-order.ts';
export { choicesAsIn } from './loading/earlier-table.ts';

export { createListings, type Listings } from './common/listings.ts';
export type { DataPlan } from './loading/find-files.ts';
export { type DatasetSpec, datasetSpecSchema, holdsArrays } from './loading/spec.ts';
export { loadDataset, planData, type PlanRequest } from './plan-data.ts';
export { type InputOrigin, originOfInput } from './loading/input-origin.ts';
export { exportedSchemaOf } from './tables/exported-schema.ts';
export { knownTableOf } from './legacy/tables.ts';
export { dateFeatures, featuresOfDate, formatDay, serialOf1970 } from './tables/table-dates.ts';
export { type ColumnSchema, findColumns, type TableSchema } from './tables/table-schema.ts';
export { formatTopic } from './media/media-dataset.ts';
export type { Drawing, MediaFile, References, Sample, Samples, Start } from './media/medium.ts';
export { UnusableSource } from './media/medium.ts';
export {
  generatedMedium,
  mediumNamed,
  mediumOf,
  type RecipeMedium,
} from './media/recipe-medium.ts';

// The distributions of a table's columns, exact or differentially private.
export { describeColumns, type DescribedColumns } from './columns/describe-columns.ts';
export {
  type DistributionRequest,
  exactDistributions,
  noisyDistributions,
} from './columns/distributions.ts';
export { describeNoiseDamage, findNoiseDamage } from './columns/noise-damage.ts';

// The formats of media and their codecs, with which the package `outputs` writes samples.
export { grouped } from './common/file-list.ts';
export { counted } from './common/wording.ts';
export { encodeWav } from './media/wav.ts';
export { isOf, type MusicFormat } from './media/music/format.ts';
export {
  atDefaultTempo,
  endOf,
  isPitched,
  type Note,
  type Piece,
  defaultBpm,
} from './media/music/piece.ts';
export { pieceOfTokens } from './media/music/tokens.ts';
export { writeMidi } from './media/music/write-midi.ts';
export {
  lengthOf as waveformLength,
  rangeDecibels,
  type SoundFormat,
} from './media/sound/format.ts';
export { waveformOf } from './media/sound/spectrogram.ts';
export { evenlySpaced } from './media/video/evenly-spaced.ts';
export { framesOf, type VideoFormat } from './media/video/format.ts';
export { writeGif } from './media/video/write-gif.ts';
