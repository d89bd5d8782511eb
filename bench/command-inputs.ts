/**
 * The data and the trained models of `commands`. Each is made when a row first needs it. Models have
 * trained for one step, and their bases have random weights: speed depends on neither.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { writeTinyLlama } from '../packages/models/src/families/llama/testing.ts';
import { writeTinyResNet } from '../packages/models/src/families/resnet/testing.ts';
import { bins, quiet, temporaryDirectory } from './coordinator.ts';
import { flagsOf, root, run } from './processes.ts';
import { peer, sampleText } from './pytorch.ts';

type Flags = Readonly<Record<string, string | number>>;

/** The command line of `coordinator`, with these words and flags. */
export const coordinator = (words: readonly string[], flags: Flags): string[] => [
  process.execPath,
  bins.coordinator,
  ...words,
  ...flagsOf(flags),
];

/** The command line of a run that ends after its first step. */
export const oneStep = (runDir: string, flags: Flags): string[] =>
  coordinator(['--spawn', ...quiet], {
    bind: 'tcp://127.0.0.1:0',
    steps: 1,
    'run-dir': runDir,
    ...flags,
  });

export type Inputs = Awaited<ReturnType<typeof openInputs>>;

/** Returns functions that give the path of each input. The files last as long as this process. */
export async function openInputs(python: string, logLine: (line: string) => void) {
  const { path: folder } = await temporaryDirectory();
  const made = new Set<string>();
  const environment = { XDG_CACHE_HOME: join(folder, 'cache') };
  const execute = ([program, ...args]: readonly string[]): Promise<string> =>
    run(program!, args, { environment, timeoutMs: 900_000 });

  async function once(name: string, write: (path: string) => Promise<unknown>): Promise<string> {
    const path = join(folder, name);
    if (made.has(name)) return path;
    logLine(`making ${name}`);
    await write(path);
    made.add(name);
    return path;
  }

  const generated = (kind: string, count: number, ending = ''): Promise<string> =>
    once(`${kind}-${count}${ending}`, (path) =>
      execute([python, peer('command_data.py'), kind, path, String(count)]),
    );
  const table = (rows: number): Promise<string> => generated('table', rows, '.csv');
  const photos = (count: number): Promise<string> => generated('photos', count);
  const resnet = (layers: number): Promise<string> =>
    once(`resnet-${layers}`, (path) =>
      writeTinyResNet(path, { width: 64, blocks: Array<number>(4).fill((layers - 2) / 8) }),
    );
  const trained = (name: string, flags: Flags): Promise<string> =>
    once(name, (path) => execute(oneStep(path, flags)));

  return {
    python,
    table,
    photos,
    resnet,
    llama: () => once('llama', (path) => writeTinyLlama(path)),
    chats: (count: number) => once(`chats-${count}.jsonl`, (path) => writeChats(path, count)),
    tableRun: async () => trained('table-run', { data: await table(3000) }),
    classifierRun: async (layers: number) =>
      trained(`classifier-run-${layers}`, {
        recipe: 'resnet-classifier',
        data: await photos(20),
        'init-from': await resnet(layers),
      }),
    translationRun: async () =>
      trained('translation-run', { recipe: 'pix2pix', data: await generated('pairs', 16) }),
    digitsRun: () => trained('digits-run', { recipe: 'conv-gan' }),
    textRun: () => trained('text-run', { recipe: 'gpt', data: sampleText }),
    onnx: (runDir: string) =>
      once(`${basename(runDir)}-onnx`, (to) =>
        execute(coordinator(['export', runDir], { format: 'onnx', to })),
      ),
  };
}

/** Repeats the example's chats, with a number in each message, so that no two are alike. */
async function writeChats(path: string, count: number): Promise<void> {
  const examples = (await readFile(join(root, 'examples/chats.jsonl'), 'utf8')).trim().split('\n');
  const lines = Array.from({ length: count }, (_, index) =>
    examples[index % examples.length]!.replaceAll('"content": "', `"content": "${index}. `),
  );
  await writeFile(path, `${lines.join('\n')}\n`);
}
