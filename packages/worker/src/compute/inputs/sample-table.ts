/**
 * Batches that a worker takes from the table of all samples in the coordinator's shared memory. Its
 * job says where the batch begins in the run's stream, and the ids follow from the seed.
 */
import {
  createIdStream,
  dataInputsOf,
  type Recipe,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
  shardSizes,
  shardStarts,
} from '@lockstep/shared';
import type { SampleTable } from '../../core/events.ts';
import type { FieldBytes } from './tensors.ts';

type Place = {
  readonly phase: number;
  readonly samplePosition?: number | undefined;
  readonly table?: SampleTable | undefined;
};

export function createTableReader(
  recipe: Recipe,
  { seed, batchSize, shardCount }: Pick<RunSettings, 'seed' | 'batchSize' | 'shardCount'>,
) {
  const sizes = shardSizes(batchSize, shardCount);
  const starts = shardStarts(batchSize, shardCount);
  const inputsByPhase = recipe.phases.map((phase) => dataInputsOf(recipe, phase));
  const streams = new WeakMap<SampleTable, ReturnType<typeof createIdStream>>();

  /**
   * Returns the function that finds a shard's samples. Undefined if the job has them elsewhere.
   * Rows are copied only when their `bytes` are read, which a GPU that has the table does not need.
   */
  function fieldsOf({
    phase,
    samplePosition,
    table,
  }: Place): ((shard: number) => FieldBytes[]) | undefined {
    if (table === undefined || samplePosition === undefined) return undefined;
    if (!streams.has(table)) streams.set(table, createIdStream(seed, table.count));
    return (shard) => {
      const ids = streams.get(table)!.idsAt(samplePosition + starts[shard]!, sizes[shard]!);
      return inputsByPhase[phase]!.map((input) => {
        const rows = table.rows.get(input.name)!;
        return {
          input,
          inTable: { rows, ids },
          get bytes() {
            return gatherRows({ rows, ids }, input.rowBytes);
          },
        };
      });
    };
  }

  return {
    fieldsOf,
    /**
     * The samples of these shards, ascending, as a WORK would carry them. Undefined as `fieldsOf`.
     */
    samplesOf(job: Place, shards: readonly number[]): Uint8Array | undefined {
      const ofShard = fieldsOf(job);
      if (ofShard === undefined) return undefined;
      const fields = shards.map(ofShard);
      const count = shards.reduce((sum, shard) => sum + sizes[shard]!, 0);
      const blocks = sampleBlocks(inputsByPhase[job.phase]!, count);
      const samples = new Uint8Array(sampleBytes(blocks));
      for (const [index, { start }] of blocks.entries()) {
        let end = start;
        for (const { bytes } of fields.map((each) => each[index]!)) {
          samples.set(bytes, end);
          end += bytes.length;
        }
      }
      return samples;
    },
  };
}

const wordsOf = ({ buffer, byteOffset, length }: Uint8Array): Int32Array =>
  new Int32Array(buffer, byteOffset, length / 4);

/** Copies the rows with these ids from a table into `bytes`, and returns that. */
export function gatherRows(
  { rows, ids }: NonNullable<FieldBytes['inTable']>,
  rowBytes: number,
  bytes: Uint8Array = new Uint8Array(ids.length * rowBytes),
): Uint8Array {
  // A view of a row as short as a one-hot label would take far longer than its copy.
  const isAligned = (rowBytes | rows.byteOffset | bytes.byteOffset) % 4 === 0;
  const [from, into] = isAligned ? [wordsOf(rows), wordsOf(bytes)] : [rows, bytes];
  const length = rowBytes / from.BYTES_PER_ELEMENT;
  if (length <= 16) {
    for (let row = 0, end = 0; row < ids.length; row += 1)
      for (let at = ids[row]! * length; end < (row + 1) * length;) into[end++] = from[at++]!;
  } else
    ids.forEach((id, row) =>
      bytes.set(rows.subarray(id * rowBytes, (id + 1) * rowBytes), row * rowBytes),
    );
  return bytes;
}
