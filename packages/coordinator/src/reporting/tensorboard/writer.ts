/**
 * Writes a run for TensorBoard: the numbers of losses.jsonl and evaluations as scalars, and
 * images or texts. Each coordinator of the run writes a file of its own, with its number in the
 * name: TensorBoard reads the files in the order of their names.
 */
import { join } from 'node:path';
import type { Logger } from '@lockstep/shared';
import { createExpendableFile } from '../../storage/disk/expendable-file.ts';
import type { Callback } from '../callback.ts';
import { handleEvents } from '../run-events.ts';
import { createEncoder, type SummaryValue } from './record.ts';

/** Creates this coordinator's event file in the run directory's `tensorboard/`. */
function openEventFile(directory: string, term: number, committed: number, log: Logger) {
  const encode = createEncoder();
  // TensorBoard requires `tfevents` in the name.
  const path = join(
    directory,
    'tensorboard',
    `events.out.tfevents.${String(term).padStart(6, '0')}`,
  );
  const lost = (reason: string): void =>
    log.warn(
      `Some TensorBoard events are lost, and training goes on: ${path} cannot be written (${reason}).`,
    );
  const wallTime = (): number => Date.now() / 1000;
  const beginning = (): Uint8Array =>
    Buffer.concat([
      encode({ wall_time: wallTime(), file_version: 'brain.Event:2' }),
      encode({ wall_time: wallTime(), step: committed + 1, session_log: { status: 1 } }),
    ]);
  const file = createExpendableFile(path, { beginning, lost });
  const write = (step: number, value: readonly SummaryValue[]): void =>
    file.append(encode({ wall_time: wallTime(), step, summary: { value } }));
  /** The beginning of the file has TensorBoard drop the steps after `committed` of earlier files. */
  const purge = (): void => file.append(new Uint8Array());
  return { write, purge, close: file.close };
}

/** Has TensorBoard drop the steps after `step`, for a run that ends there without training. */
export function purgeTensorBoard(
  directory: string,
  term: number,
  step: number,
  log: Logger,
): Promise<void> {
  const file = openEventFile(directory, term, step, log);
  file.purge();
  return file.close();
}

export function writeTensorBoard(log: Logger): Callback {
  let file: ReturnType<typeof openEventFile>;
  return {
    onStart: ({ directory, plan, step }) =>
      void (file = openEventFile(directory.path, plan.term, step, log)),
    onEvent: handleEvents({
      announce: () => file.purge(),
      'report-step'({ line, rate: { imagesPerSecond } }) {
        const { step, images: _, ...groups } = line;
        file.write(step, [
          ...Object.entries(groups).flatMap(([group, values]) => scalarsOf(values, `${group}/`)),
          ...scalarsOf({ imagesPerSecond }),
        ]);
      },
      'complete-evaluation': ({ line: { step, evaluation, metrics } }) =>
        file.write(step, scalarsOf(metrics, `${evaluation}/`)),
      'show-preview'({ step, format, bytes }) {
        const content = Buffer.from(bytes);
        file.write(step, [
          format === 'png'
            ? { tag: 'grid', image: imageOf(content) }
            : textOf('texts', content.toString()),
        ]);
      },
    }),
    onClose: () => file.close(),
  };
}

/**
 * Turns numbers into scalars for TensorBoard, which groups tags by what is before the slash. Leaves
 * out other values.
 */
function scalarsOf(values: unknown, prefix = ''): SummaryValue[] {
  return Object.entries(values as object).flatMap(([name, value]: [string, unknown]) =>
    typeof value === 'number' ? [{ tag: `${prefix}${name}`, simple_value: value }] : [],
  );
}

/** Turns a PNG into an image for TensorBoard, with the size from the PNG's first chunk. */
function imageOf(png: Buffer) {
  const isColoured = png.readUInt8(25) === 2;
  return {
    width: png.readUInt32BE(16),
    height: png.readUInt32BE(20),
    colorspace: isColoured ? 3 : 1,
    encoded_image_string: png,
  };
}

export function textOf(tag: string, text: string): SummaryValue {
  // TensorBoard renders Markdown, which leaves lines with four leading spaces as they are.
  const shown = Buffer.from(text.replaceAll(/^/gm, '    '));
  // Type 7 is a string.
  return {
    tag,
    tensor: { dtype: 7, string_val: [shown] },
    metadata: { plugin_data: { plugin_name: 'text' } },
  };
}
