/**
 * Writes the previews of what the model generates during training, in order. A failure is logged,
 * and training goes on.
 */
import type { Previewer } from '@lockstep/outputs/core';
import type { Logger } from '@lockstep/shared';
import { shortPath } from '../options/short-path.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { RunEvent } from './run-events.ts';

export interface PreviewWriterOptions {
  /** Undefined for a recipe that generates nothing. */
  readonly previewer: Previewer | undefined;
  readonly directory: RunDirectory;
  readonly log: Logger;
}

export function createPreviewWriter(
  { previewer, directory, log }: PreviewWriterOptions,
  emit: (event: RunEvent) => void,
) {
  async function write(
    { title, format, render }: Previewer,
    step: number,
    values: Float32Array,
  ): Promise<void> {
    try {
      const { bytes, attachment } = await render(values);
      emit({ do: 'show-preview', step, format, bytes });
      const path = await directory.writePreview(step, format, bytes, attachment);
      const beside = attachment && `, and ${attachment.remark}, as .${attachment.ending}`;
      log.info(`${title} of step ${step}: ${shortPath(path)}${beside ?? ''}`);
    } catch (error) {
      log.error(
        `The ${title.toLowerCase()} of step ${step} could not be written: ${(error as Error).message}`,
      );
    }
  }
  // A check for copies may take long, so previews do not wait for it.
  let written = Promise.resolve();
  let checked = Promise.resolve();
  return {
    write(step: number, values: Float32Array): void {
      written = written.then(() => write(previewer!, step, values));
      checked = checked.then(() => previewer!.checkCopies?.(step, values));
    },
    /** Resolves when all previews so far are written and checked, or have failed. */
    settled: () => Promise.all([written, checked]),
  };
}
