import { fieldOf } from '@lockstep/data/core';
import { gridColumns, gridPictures, type Logger, imageInput } from '@lockstep/shared';
import { encodeGrid } from '../common/grid.ts';
import { imageShape } from '../common/image-shape.ts';
import type { Previewer } from '../common/output-kind.ts';
import type { RunDescription } from '../common/trained-model.ts';
import { createCopyCheck } from '../scores/copy-check.ts';

/** Previews images as a grid, with a row for each class or caption. */
export function createImagePreviewer(run: RunDescription, log: Logger): Previewer {
  const input = imageInput(run.recipe)!;
  const count = gridPictures(run.recipe);
  const shape = imageShape(
    input.spec.shape,
    fieldOf(input, run.dataset)?.shape ?? input.spec.shape,
  );
  const grid = { count, shape, range: input.spec.range, columns: gridColumns };
  return {
    title: 'Images',
    format: 'png',
    request: { count },
    render: async (values) => ({ bytes: await encodeGrid(values, grid) }),
    checkCopies: createCopyCheck(run, count, log),
  };
}
