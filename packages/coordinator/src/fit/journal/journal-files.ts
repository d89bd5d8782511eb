/**
 * The files from which a script goes on. `fit.json` is replaced last and at once, and names what
 * belongs together: so many bytes of `fit.jsonl`, a file for each model, and one for the script's
 * own variables.
 */
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ignoring,
  LockstepError,
  objectIn,
  onDisk,
  sha256,
  valueIn,
  withFile,
  writeAt,
  writeFileAtomically,
} from '@lockstep/shared';
import type { ModelFacts } from './model-file.ts';
import type { VariableFacts } from './script-variables.ts';

type Saved<Facts> = Facts & { readonly sha256: string };
type WithBytes<Facts> = Facts & { readonly bytes: Uint8Array };

interface Index {
  readonly format: 1;
  readonly entryBytes: number;
  readonly models: readonly Saved<ModelFacts>[];
  readonly variables?: Saved<VariableFacts> | undefined;
}

/** JSON has null for a metric that is not finite. */
const withNaN = (_key: string, value: unknown): unknown => value ?? NaN;

const modelName = (hash: string): string => `model-${hash.slice(0, 16)}.bin`;

export type JournalFiles<Entry> = Awaited<ReturnType<typeof openJournalFiles<Entry>>>;

export async function openJournalFiles<Entry>(directory: string) {
  const indexPath = join(directory, 'fit.json');
  const entriesPath = join(directory, 'fit.jsonl');
  const read = (path: string): Promise<Buffer | undefined> =>
    onDisk(path, () => ignoring(readFile(path), 'ENOENT'));
  const damaged = (path: string): never => {
    throw new LockstepError(
      'resume-invalid',
      `${path} is damaged or missing, so the script cannot resume. Restore the file, or give another lockstep.runDir.`,
    );
  };
  const stored = await read(indexPath);
  let index = (stored === undefined
    ? { format: 1, entryBytes: 0, models: [] }
    : objectIn(stored.toString())) as unknown as Index;
  if (index?.format !== 1) damaged(indexPath);
  const lines = ((await read(entriesPath)) ?? Buffer.alloc(0)).subarray(0, index.entryBytes);
  if (lines.length < index.entryBytes) damaged(entriesPath);
  async function load<Facts>(
    saved: Saved<Facts> | undefined,
  ): Promise<WithBytes<Facts> | undefined> {
    if (saved === undefined) return undefined;
    const path = join(directory, modelName(saved.sha256));
    const bytes = await read(path);
    return bytes !== undefined && sha256(bytes) === saved.sha256
      ? { ...saved, bytes }
      : damaged(path);
  }
  async function store<Facts>(
    { bytes, ...facts }: WithBytes<Facts>,
    before: Saved<Facts> | undefined,
  ): Promise<Saved<Facts>> {
    const hash = sha256(bytes);
    if (hash !== before?.sha256) await writeFileAtomically(join(directory, modelName(hash)), bytes);
    return { ...(facts as Facts), sha256: hash };
  }
  return {
    /** The entries that were there when the files were opened. */
    entries: lines
      .toString()
      .split('\n')
      .slice(0, -1)
      .map((line) => (valueIn(line, withNaN) ?? damaged(entriesPath)) as Entry),
    readModel: (position: number) => load<ModelFacts>(index.models[position]),
    readVariables: () => load<VariableFacts>(index.variables),
    /** Adds entries, and replaces the models and the variables with those that are given. */
    save: (
      entries: readonly Entry[],
      models: readonly (WithBytes<ModelFacts> | undefined)[],
      changed: WithBytes<VariableFacts> | undefined,
    ): Promise<void> =>
      onDisk(directory, async () => {
        const saved: Saved<ModelFacts>[] = [];
        for (const [position, model] of models.entries()) {
          const before = index.models[position];
          saved.push(model === undefined ? before! : await store<ModelFacts>(model, before));
        }
        const variables = changed && (await store<VariableFacts>(changed, index.variables));
        const added = Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
        await withFile(entriesPath, index.entryBytes === 0 ? 'w' : 'r+', async (file) => {
          await writeAt(file, added, index.entryBytes);
          await file.sync();
        });
        const next = {
          ...index,
          entryBytes: index.entryBytes + added.length,
          models: saved,
          variables,
        };
        await writeFileAtomically(indexPath, `${JSON.stringify(next)}\n`);
        index = next;
        const kept = new Set([...saved, variables].map((each) => each && modelName(each.sha256)));
        for (const name of await readdir(directory))
          if (/^model-[0-9a-f]{16}\.bin$/.test(name) && !kept.has(name))
            await rm(join(directory, name));
      }),
  };
}
