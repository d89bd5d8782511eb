/**
 * `training --recipe llama`: LoRA on SmolLM2-135M in Lockstep, and in transformers with PEFT
 * (`peers/pytorch_lora.py`), with the same shapes. A step takes seconds, so a few are measured,
 * from the end of the first. Both read the model from Hugging Face's cache.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fetchModel } from '@lockstep/models';
import { plainLogger, type RecipeArguments } from '@lockstep/shared';
import { canRun, type Processes, rowName, withAllCores } from './all-cores.ts';
import { backendFault, build, serve, type Serving, temporaryDirectory } from './coordinator.ts';
import { backendArgs, type BackendChoice, type Options } from './options.ts';
import { memoryBytes, processorSeconds } from './process-usage.ts';
import { flagsOf, run } from './processes.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';
import { type Contestant, type Measured, skipNotes, takeTurns } from './turns.ts';

export const smolLm = 'hf:HuggingFaceTB/SmolLM2-135M-Instruct';
const shape = { rows: 4, length: 128, predictions: 32 };
const mostSteps = 10;
const peerName = 'PEFT';
const killAfterMs = 1_800_000;

interface Sample {
  /** From the start of the program to the end of its first step. */
  readonly firstStepSeconds: number;
  readonly stepSeconds: number;
  /** Processor time of a step, in all processes together. */
  readonly processorSeconds: number;
  /** The peak of a worker's memory. */
  readonly workerBytes: number;
}

export async function lora(options: Options, logLine: (line: string) => void): Promise<Report> {
  await build();
  const { python } = options;
  const model = await fetchModel(smolLm, plainLogger(logLine));
  const steps = Math.min(mostSteps, options.steps);
  const pyTorch = await findPyTorch(python);
  const versions = await run(python, [
    '-c',
    "from importlib.metadata import version as v; print('transformers', v('transformers') + ', PEFT', v('peft'))",
  ]).catch(() => undefined);
  const peerFault =
    typeof pyTorch === 'string'
      ? pyTorch
      : versions === undefined
        ? 'Install them: pip install transformers peft.'
        : undefined;
  const settings = withAllCores((options.workers ?? [1, 2]).map((workers) => ({ workers })));
  // In each group, PEFT is the last.
  const groups = settings.map(({ workers, threads }): Contestant<Sample>[] => [
    ...options.backends
      .filter((choice) => canRun(choice, { workers, threads }))
      .map((choice) => ({
        name: rowName(`Lockstep ${choice}`, { threads }),
        workers,
        burnIn: () => backendFault(backendArgs[choice][1]),
        measure: () => inLockstep(model, choice, { workers, threads }, steps),
      })),
    {
      name: rowName(peerName, { threads }),
      workers,
      burnIn: async () => peerFault,
      async measure() {
        const flags = flagsOf({
          model,
          workers,
          threads,
          steps,
          ...shape,
          started: Date.now() / 1000,
        });
        return JSON.parse(
          (await run(python, [peer('pytorch_lora.py'), ...flags], { timeoutMs: killAfterMs }))
            .trim()
            .split('\n')
            .at(-1)!,
        ) as Sample;
      },
    },
  ]);
  const { measured, skipped } = await takeTurns(groups.flat(), options.repeats, logLine);
  const rows = groups.flatMap((group) => {
    const results = group.map(({ name, workers }) =>
      measured.find((each) => each.name === name && each.workers === workers),
    );
    return results.flatMap((each) => (each === undefined ? [] : [rowOf(each, results.at(-1))]));
  });
  const columns = [
    '',
    'workers',
    'tokens/s',
    "times PEFT's",
    'processor s a step',
    'first step done, s',
    "a worker's GB",
  ];
  return {
    name: 'training-llama',
    title: `LoRA of rank 8 on SmolLM2-135M in float32: ${shape.rows} rows of ${shape.length} tokens a step, logits for ${shape.predictions} of each row, one thread a worker unless it has all cores; ${steps} steps after the first.`,
    tables: [{ caption: 'Medians (range)', columns, rows }],
    notes: [
      ...(typeof pyTorch === 'string' || versions === undefined
        ? []
        : [`PyTorch ${pyTorch.version}, ${versions.trim()}.`]),
      ...skipNotes(skipped),
    ],
    results: [...measured, ...skipped],
  };
}

function rowOf(
  { name, workers, samples }: Measured<Sample>,
  other: Measured<Sample> | undefined,
): string[] {
  const rates = (each: readonly Sample[]): number[] =>
    each.map(({ stepSeconds }) => (shape.rows * shape.length) / stepSeconds);
  const middle = (figure: keyof Sample): number => median(samples.map((sample) => sample[figure]));
  return [
    name,
    String(workers),
    withRange(spreadOf(rates(samples))),
    other === undefined ? '-' : (median(rates(samples)) / median(rates(other.samples))).toFixed(2),
    middle('processorSeconds').toFixed(2),
    middle('firstStepSeconds').toFixed(0),
    (middle('workerBytes') / 1e9).toFixed(2),
  ];
}

async function inLockstep(
  model: string,
  choice: BackendChoice,
  { workers, threads }: Processes,
  steps: number,
): Promise<Sample> {
  const { path, remove } = await temporaryDirectory();
  // Each fills a row. They are too few for any to be held out, so no evaluation comes between the
  // steps.
  const chat = (index: number): string =>
    JSON.stringify({ prompt: `${index}${' cat'.repeat(76)}`, completion: `A${' dog'.repeat(17)}` });
  await writeFile(
    join(path, 'chats.jsonl'),
    Array.from({ length: 8 }, (_, index) => `${chat(index)}\n`).join(''),
  );
  const flags = flagsOf({
    'init-from': model,
    data: join(path, 'chats.jsonl'),
    workers,
    'worker-threads': threads,
    steps: 1000,
  });
  const startMs = performance.now();
  const coordinator = await serve(
    ['--spawn', ...backendArgs[choice], ...flags],
    'tcp://127.0.0.1:0',
    path,
  );
  try {
    const firstMs = await whenStep(coordinator, 1);
    const { about } = JSON.parse(await readFile(join(path, 'run', 'config.json'), 'utf8')) as {
      readonly about: { readonly given: RecipeArguments };
    };
    const { tokens, targets } = about.given.data;
    assert.deepEqual([tokens?.shape, targets?.shape], [[shape.length], [shape.predictions]]);
    const events = await readFile(join(path, 'run', 'events.jsonl'), 'utf8');
    const pids = [...events.matchAll(/"worker-joined".*"pid":(\d+)/g)].map(([, pid]) =>
      Number(pid),
    );
    const used = async (): Promise<number> =>
      (await processorSeconds([coordinator.pid, ...pids])) ?? NaN;
    const before = await used();
    const lastMs = await whenStep(coordinator, 1 + steps);
    return {
      firstStepSeconds: (firstMs - startMs) / 1000,
      stepSeconds: (lastMs - firstMs) / 1000 / steps,
      processorSeconds: ((await used()) - before) / steps,
      workerBytes: (await memoryBytes(pids[0]!))?.peak ?? NaN,
    };
  } finally {
    await coordinator.stop();
    await remove();
  }
}

/** Resolves with the time at which this many steps are done. */
async function whenStep(coordinator: Serving, steps: number): Promise<number> {
  const deadlineMs = performance.now() + killAfterMs;
  while (performance.now() < deadlineMs) {
    coordinator.check();
    const { step } = (await (await fetch(`${coordinator.url}/status`)).json()) as {
      readonly step: number;
    };
    if (step >= steps) return performance.now();
    await sleep(100);
  }
  throw new Error(`Step ${steps} was not done within ${killAfterMs / 1000} seconds.`);
}
