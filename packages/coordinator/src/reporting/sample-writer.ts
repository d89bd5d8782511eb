/**
 * Writes the pictures, numbers, texts or media that the model makes during training, in order. A
 * failure is logged, and training goes on.
 */
import {
  gridColumns,
  type Log,
  pictureInput,
  type Recipe,
  type TextFormat,
  type TextGenerationRequest,
} from '@lockstep/shared';
import { type DatasetInfo, fieldOf, generatedMedium } from '@lockstep/data';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Fact } from './fact.ts';
import { encodeGrid, pictureShape } from './grid.ts';
import { encodeDrawings, previewOf } from './media.ts';
import { columnsOf, encodeCsv, encodePlot } from './numbers.ts';
import { joinTexts } from './texts.ts';

export interface SampleWriterOptions {
  readonly plan: {
    readonly gridSamples: number;
    readonly writing?: TextGenerationRequest | undefined;
  };
  readonly recipe: Recipe;
  readonly dataset: DatasetInfo;
  /** Turns tokens into texts, for a recipe of text. */
  readonly textFormat?: TextFormat | undefined;
  readonly directory: RunDirectory;
  readonly log: Log;
}

export function createSampleWriter(
  {
    plan: { gridSamples: count, writing },
    recipe,
    dataset,
    textFormat,
    directory,
    log,
  }: SampleWriterOptions,
  emit: (fact: Fact) => void,
) {
  const [input, media] = [pictureInput(recipe), generatedMedium(recipe)];
  async function writePictures(step: number, samples: Float32Array): Promise<string> {
    if (input === undefined) {
      const png = await encodePlot(samples, count);
      emit({ do: 'show-grid', step, png });
      const path = await directory.writeGrid(step, png, {
        ending: 'csv',
        bytes: encodeCsv(samples, columnsOf(recipe), recipe.columns),
      });
      return `Plot of step ${step}: ${path}, and its numbers beside it, as .csv`;
    }
    const { shape, range } = input.spec;
    const dataShape = fieldOf(input, dataset)?.shape ?? shape;
    const png = await encodeGrid(samples, {
      count,
      shape: pictureShape(shape, dataShape),
      range,
      columns: gridColumns,
    });
    emit({ do: 'show-grid', step, png });
    return `Images of step ${step}: ${await directory.writeGrid(step, png)}`;
  }
  async function writeTexts(step: number, tokens: Float32Array): Promise<string> {
    const texts = joinTexts(textFormat!.texts(tokens));
    emit({ do: 'show-texts', step, texts });
    return `Texts of step ${step}: ${await directory.writeTexts(step, texts)}`;
  }
  async function writeMedia(step: number, generated: Float32Array): Promise<string> {
    const samples = media!.samplesIn(generated, count, writing?.prompt);
    const [png, preview] = [
      await encodeDrawings(media!, samples),
      await previewOf(media!, samples),
    ];
    emit({ do: 'show-grid', step, png });
    return `Samples of step ${step}: ${await directory.writeGrid(step, png, preview)}, and beside it to play, as .${preview.ending}`;
  }
  const [what, write] =
    media !== undefined
      ? (['samples', writeMedia] as const)
      : textFormat === undefined
        ? (['images', writePictures] as const)
        : (['texts', writeTexts] as const);
  let written: Promise<void> = Promise.resolve();
  return {
    write(step: number, samples: Float32Array): void {
      written = written
        .then(() => write(step, samples))
        .then(log.info, (error: Error) =>
          log.error(`The ${what} of step ${step} could not be written: ${error.message}`),
        );
    },
    settled: () => written,
  };
}
