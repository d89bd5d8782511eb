/**
 * `npm run bench`: measures Lockstep beside its peers and prints the results. It never judges: no
 * figure makes it fail.
 *
 * Responsible for: which benchmarks run, and where their reports go. Not responsible for: measuring
 * (one file per benchmark).
 */
import { readFile, writeFile } from 'node:fs/promises';
import { runProgram } from '@lockstep/shared';
import { calls } from './calls.ts';
import { commands } from './commands.ts';
import { hasBlock, replaceBlock } from './document.ts';
import { firstStep } from './first-step.ts';
import { fit } from './fit.ts';
import { gpu, gpuLlama } from './gpu.ts';
import { gpuHost } from './gpu-host.ts';
import { gpuTraffic } from './gpu-traffic.ts';
import { kernels } from './kernels.ts';
import { large } from './large.ts';
import { layers } from './layers.ts';
import { describeMachine, machineLine, untilQuiet } from './machine.ts';
import { links } from './links.ts';
import { models, recipes } from './models.ts';
import { type Options, parseOptions } from './options.ts';
import { markdownOf, type Report, textOf } from './report.ts';
import { privacy } from './privacy.ts';
import { stragglers } from './stragglers.ts';
import { synchronisation } from './synchronisation.ts';
import { mainJob, training } from './training.ts';

type Benchmark = (options: Options, logLine: (line: string) => void) => Promise<Report>;

const benchmarks: Readonly<Record<string, { readonly about: string; readonly run: Benchmark }>> = {
  'main-job': {
    about: 'images/s of the default run on CPUs, and of PyTorch DDP with the same batch',
    run: mainJob,
  },
  training: {
    about: 'images/s of Lockstep and of PyTorch DDP, 128 images a worker',
    run: training,
  },
  models: {
    about: 'samples/s of eleven models from tutorials, in Lockstep and in PyTorch',
    run: models,
  },
  recipes: {
    about: 'samples/s of one worker for the other built-in recipes, in Lockstep and in PyTorch',
    run: recipes,
  },
  calls: {
    about: 'each call of generated code in a step of --recipe or --rows: time, GFLOP/s and GB/s',
    run: calls,
  },
  'gpu-host': {
    about: "what a step costs a worker's CPU, on the stand-in for a GPU",
    run: gpuHost,
  },
  'gpu-traffic': {
    about: 'the kernels, GFLOP and bytes of a shard of --recipe on a GPU, counted without one',
    run: gpuTraffic,
  },
  layers: {
    about: 'a step of each layer and element-wise operation, on jit and on tensorflow',
    run: layers,
  },
  'first-step': {
    about: 'time to the end of the second step, and memory, of four large models, beside PyTorch',
    run: firstStep,
  },
  privacy: { about: 'images/s of DP-SGD (--epsilon) in Lockstep and in Opacus', run: privacy },
  fit: { about: "samples/s of a script with Lockstep's fit and with model.fit", run: fit },
  commands: {
    about: 'predict, sample, evaluate, export, reading data and the functions, beside their peers',
    run: commands,
  },
  synchronisation: {
    about: "one round's gather, sum and scatter, against Gloo's all_reduce",
    run: synchronisation,
  },
  links: { about: "what a star, a mesh and Gloo's all_reduce need over slow links", run: links },
  stragglers: {
    about: 'what one slow, pausing or frozen worker of four costs a step',
    run: stragglers,
  },
  gpu: {
    about: 'the time of a step on a stand-in whose kernels take as long as predicted for an A100',
    run: gpu,
  },
  'gpu-llama': {
    about: 'as gpu, for LoRA on Llamas of 1B and 8B, with and without XLA, beside PEFT',
    run: gpuLlama,
  },
  large: {
    about: 'a round with networks of 100 MB and 1 GB: time, longest wait for /healthz, memory',
    run: large,
  },
  kernels: { about: "the coordinator's sum and optimizer", run: kernels },
};

const help = `npm run bench -- [names...] [options]

${Object.entries(benchmarks)
  .map(([name, { about }]) => `  ${name.padEnd(16)} ${about}`)
  .join('\n')}

  --quick            a short look, also on a busy machine: 40 steps, 2 repeats, fewer workers
  --repeats N        times each contestant is measured, in turn with the others [5]
  --workers N,N,...  numbers of workers [each benchmark's own]
  --threads N,N,...  threads for which kernels measures what coordinator plan counts with [none]
  --constants FILE   write that for coordinator plan
  --steps N          training steps that are measured [600]
  --slowdown F       gpu predicts for a host that is so many times as fast as this one [1]
  --speeds N,N,...   megabits a second of the links [100,1000]
  --rows NAMES       rows of links [star,star-fp8,mesh,mesh-bf16,mesh-fp8,zeromq,gloo,computing,ddp,ddp-16] or
                     large [star,checkpoints,mesh], or the models of models, recipes, calls, layers, first-step, gpu and fit,
                     or the rows of commands, such as predict-rows,load-generator
  --sizes NAMES      the inputs of commands [small,large; with --quick, small]
  --recipe NAME      what training and calls train: conv-gan, gan-seed, dcgan, pictures-32, captions-32,
                     pictures-64, stylegan, gpt or llama [conv-gan]
  --backends NAMES   Lockstep's backends to measure; tensorflow-eager is tensorflow with --execution eager,
                     tensorflow-star and tensorflow-mesh with that --topology [jit]
  --carriers NAMES   ways for tensors to travel [shm,inline-ipc,inline-tcp]
  --python PATH      an interpreter that has PyTorch [python3]
  --no-torch-compile leave out PyTorch's own compiler
  --processor-time   main-job, training and models count processor time, and do not wait for an idle machine;
                     first-step and commands always count it
  --avx2             leave AVX-512 unused, in jit and in PyTorch
  --json FILE        write every sample
  --markdown FILE    put the tables between the markers of this file

Each benchmark waits until no other program is busy. Without names everything runs, which takes hours; --quick takes minutes.
`;

/** For jit, and for PyTorch's own kernels and its two libraries. */
const onlyAvx2 = {
  LOCKSTEP_MAX_CPU_ISA: 'avx2',
  ATEN_CPU_CAPABILITY: 'avx2',
  ONEDNN_MAX_CPU_ISA: 'AVX2',
  MKL_ENABLE_INSTRUCTIONS: 'AVX2',
};

async function main(): Promise<number> {
  const args = process.argv.slice(2);
  const options = parseOptions(args, Object.keys(benchmarks));
  if (options.help) {
    process.stdout.write(help);
    return 0;
  }
  if (options.avx2) Object.assign(process.env, onlyAvx2);
  const machine = describeMachine();
  const date = new Date().toISOString().slice(0, 10);
  process.stdout.write(`${machineLine(machine)}\n`);
  const reports: (Report & { readonly seconds: number })[] = [];
  for (const name of options.names) {
    const startMs = performance.now();
    const logLine = (line: string): void =>
      void process.stderr.write(
        `[${name}, ${Math.round((performance.now() - startMs) / 1000)} s] ${line}\n`,
      );
    if (!options.quick && !options.processorTime) await untilQuiet(logLine);
    const report = await benchmarks[name]!.run(options, logLine);
    reports.push({ ...report, seconds: Math.round((performance.now() - startMs) / 1000) });
    process.stdout.write(`\n== ${name} ==\n${textOf(report)}\n`);
    // After each, so that hours of measuring are not lost with the last benchmark.
    if (options.json !== undefined)
      await writeFile(
        options.json,
        `${JSON.stringify({ date, machine, args, options, reports }, null, 2)}\n`,
      );
    if (options.markdown !== undefined)
      await publish(
        options.markdown,
        { ...report, name: report.name + (options.avx2 ? '-avx2' : '') },
        [`${date}, ${machineLine(machine)}.`, commandLine(name, args)],
      );
  }
  return 0;
}

async function publish(path: string, report: Report, facts: readonly string[]): Promise<void> {
  const document = await readFile(path, 'utf8');
  if (hasBlock(document, report.name))
    await writeFile(
      path,
      replaceBlock(document, report.name, `${markdownOf(report)}\n\n${facts.join('\n')}`),
    );
  else
    process.stdout.write(`Not written to ${path}, which has no <!-- bench:${report.name} -->.\n`);
}

/** The command that repeats this benchmark alone, without the paths of whoever typed it. */
function commandLine(name: string, args: readonly string[]): string {
  const paths = ['--python', '--json', '--markdown', '--constants'];
  const shown = args.filter(
    (arg, index) =>
      !(arg in benchmarks) &&
      !paths.some((flag) => arg === flag || arg.startsWith(`${flag}=`) || args[index - 1] === flag),
  );
  return `Made by \`${['npm run bench --', name, ...shown].join(' ')}\`.`;
}

process.exitCode = await runProgram('bench', main);
