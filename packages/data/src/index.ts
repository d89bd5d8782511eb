/** What the coordinator and the workers import of this package. Workers load it only if they read data: decoders take time to load. */
export { isCaption } from './images/caption-field.ts';
export { maximumResidentBytes, residentFile } from './common/data-file.ts';
export type { Dataset, DatasetInfo, Field, Split } from './common/dataset.ts';
export { fieldBytes } from './common/dataset.ts';
export { type DataDescription, describeData } from './loading/describe-data.ts';
export { givenData } from './loading/given-data.ts';
export { fileDataset } from './common/file-dataset.ts';
export { openIdx } from './arrays/idx-dataset.ts';
export type { DataRequest, TableChoices } from './common/data-request.ts';
export { openDataset } from './loading/open-dataset.ts';
export { type PictureSpec, readPicture } from './images/read-picture.ts';
export { isBlackAndWhite, readAs } from './common/reading.ts';
export { batchBytes, checkFields, checkValues, createSampleReader, darkPictures, fieldOf } from './common/samples.ts';
export { cachedSha256 } from './common/cache.ts';
export { readTokenizer, type StoredTokenizer } from './text/stored-tokenizer.ts';
export { createIdStream } from './common/stream.ts';
export { type Decision, fromStored, newestReading, sentenceOf, toStored, type Understanding } from './common/understanding.ts';
