/**
 * Provokes each piece of advice, follows it as it is printed, and finds the message gone. Most
 * commands are only planned, with --dry-run.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { LockstepError, loggerFrom, printed, silentLogger, usableCores } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { withCleanups } from '../../packages/coordinator/src/machine/cleanups.ts';
import { dryRun } from '../../packages/coordinator/src/session/dry-run.ts';
import {
  placeTraining,
  planTraining,
} from '../../packages/coordinator/src/planning/plan-training.ts';
import { situationOf } from '../../packages/coordinator/src/planning/review-plan.ts';
import {
  advise,
  type Finding,
  topics,
} from '../../packages/coordinator/src/planning/advice/advise.ts';
import { findSlowNetwork } from '../../packages/coordinator/src/planning/advice/network.ts';
import type { RunPlan } from '../../packages/coordinator/src/planning/plan.ts';
import { findWaitingGpus } from '../../packages/coordinator/src/planning/advice/workers.ts';
import { readRequest } from '../../packages/coordinator/src/planning/request.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { fewDigits } from '../support/few-digits.ts';
import { start, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { listGpus, needsShell } from '../support/listed-gpus.ts';
import { png, writeRecipeFiles } from '../support/recipe-files.ts';

/** Splits a command line as a shell does. */
const words = (line: string) =>
  execFileSync('sh', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' })
    .trimEnd()
    .split('\n');

/** Returns all that `coordinator --dry-run` prints, with single spaces. */
async function plan(line: string) {
  const lines: string[] = [];
  const log = loggerFrom(
    (level) => (sentence) => void lines.push(`${level.toUpperCase()} ${printed(sentence)}`),
  );
  try {
    const request = await readRequest(await parseCommandLine(words(`${line} --dry-run`)));
    // No advice here depends on the layers, and building them takes a process.
    const withoutLayers = async () => ({ layers: {}, manifests: {}, split: {} });
    await dryRun(request, log, (text) => lines.push(text), withoutLayers);
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    lines.push(`REFUSED ${error.message}`);
  }
  return lines.join('\n').replaceAll(/ +/g, ' ');
}

function find(output: string, pattern: RegExp) {
  assert.match(output, pattern);
  return pattern.exec(output)![1]!;
}

/** Plans a command that must get neither a warning nor a refusal, and must have these values. */
async function expectPlan(line: string, ...rows: string[]) {
  const output = await plan(line);
  assert.doesNotMatch(output, /WARN|REFUSED/, `${line}\n${output}`);
  for (const row of rows) assert.ok(output.includes(`\n${row} `), `${row} in\n${output}`);
  return output;
}

/** Adds the flags that `pattern` finds in the advice for a command. */
async function follow(line: string, pattern: RegExp, ...rows: string[]) {
  const flags = find(await plan(line), pattern);
  assert.doesNotMatch(await expectPlan(`${line} ${flags}`, ...rows), pattern);
}

/** Returns the advice for a finding that a command's run makes only while it trains. */
const adviseLater = (line: string, findIn: (plan: RunPlan) => Finding | undefined) =>
  withCleanups(async (cleanups) => {
    const request = await readRequest(await parseCommandLine(words(line)));
    const program = { log: silentLogger, stop: new Promise<never>(() => {}) };
    const planned = (await planTraining(request, program, cleanups))!;
    const placement = await placeTraining(planned, {}, silentLogger, cleanups);
    const finding = findIn(planned.plan);
    return finding && advise(finding, situationOf(planned, placement)).print();
  });

const train = (t: TestContext, line: string, directory?: string) =>
  trainBare(t, { args: words(line), inherits: true, ...(directory && { directory }) });

const digits = fewDigits.join(' ');
const smallGan = `${digits} --set width=2 classes=false --batch-size 8 --shards 4 --steps 1`;
const quotedCommand = /coordinator (--.*)'\./;
const lastCommand = /: \S.*coordinator (--config .*)$/m;

/** Writes a recipe with one weight `w`, which starts at 0. Returns the flags that train it. */
async function writeRecipe(t: TestContext, loss: string, optimizer = '', more = '') {
  const file = join(await temporaryDirectory(t), 'one weight.mjs');
  await writeFile(
    file,
    `const of = (f) => ({ tf, networks, real }) => f(networks.net(tf.ones([real.shape[0], 1])).mean());
    export default {
      name: 'one-weight', batchSize: 500, epochs: 1, real: { shape: [784], range: [0, 1] }, inputs: {},
      networks: { net: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'w', units: 1, inputShape: [1], useBias: false, kernelInitializer: 'zeros' })] }) },
      phases: [{ name: 'fit', updates: 'net', isPerShard: true, inputs: ['real'], loss: of((w) => ({ loss: ${loss} })) }],
      optimizers: { net: { kind: 'sgd', learningRate: 0.05, ${optimizer} } }, ${more}
    };`,
  );
  return `--recipe '${file}' ${digits} --shards 1`;
}

const trials: Record<(typeof topics)[number], (t: TestContext) => Promise<void>> = {
  async 'missing-gpus'(t) {
    const advice = /waits for 4 workers, but this machine has \d GPUs?\. .* again with (--.*?)\./;
    for (const gpus of [1, 2]) {
      await listGpus(t, gpus);
      await follow('--workers 4', advice, `--workers ${gpus}`, '--batch-size 8192', '--steps 7031');
    }
    assert.doesNotMatch(await plan('--workers 4 --bind tcp://0.0.0.0:0 --insecure'), advice);
  },
  async 'idle-workers'(t) {
    const advice = /nothing to do.*\. (--.*) would use all/;
    await follow(`${digits} --workers 8`, advice, '--batch-size 128', '--steps 2343');
    assert.match(await plan(`${digits} --workers 8`), /This holds for workers on CPUs\./);
    const { directory } = await train(t, smallGan);
    await follow(`--resume --run-dir ${directory} --workers 8`, /keeps its shards: (.*) is enough/);
    await listGpus(t, 8);
    await follow('--workers 8', advice, '--set width 32', '--batch-size 8192', '--steps 7031');
    const small = `${digits} --workers 4 --batch-size 64`;
    await follow(small, advice, '--set width 32', '--batch-size 256', '--steps 1000');
    assert.match(
      await plan(small),
      /also changes the epochs from 64 to 256, the scored images from 0 to 1000/,
    );
    const { argsFor } = await writeRecipeFiles(await temporaryDirectory(t));
    const lineFor = (recipe: string) =>
      `--recipe ${recipe} ${argsFor(recipe).join(' ')} --workers 8`;
    assert.equal(find(await plan(lineFor('gpt')), advice), '--shards 8');
    // A larger batch would exceed its 40 rows, and its own has fewer samples than there are workers.
    await follow(lineFor('table'), /shards\. (--workers 4) is enough/);
  },
  async 'uneven-shards'(t) {
    const advice = /as long as with 2 workers\. (--.*) gives each the same/;
    await follow(`${digits} --workers 3`, advice, '--shards 3');
    assert.doesNotMatch(await plan(`${digits} --workers 3 --shards 8`), /do not divide/);
    const { directory } = await train(t, smallGan);
    await follow(`--resume --run-dir ${directory} --workers 3`, /\. (--workers 2) is enough/);
  },
  async 'small-shards'(t) {
    await listGpus(t, 2);
    const line = `${digits} --spawn --backend cuda --batch-size 64 --shards 8`;
    await follow(line, /keep a GPU busy\. (.*) would/, '--shards 2', '--steps 1000');
  },
  async 'idle-cores'(t) {
    t.mock.method(os, 'availableParallelism', () => 3);
    syncBuiltinESMExports();
    t.after(() => {
      t.mock.restoreAll();
      syncBuiltinESMExports();
    });
    const line = `${digits} --spawn --backend wasm --shards 1`;
    await follow(
      line,
      /uses \d of \d cores.*\. (--.*) would use/,
      `--workers ${usableCores()}`,
      '--steps 2343',
    );
  },
  async 'few-updates'(t) {
    await follow(
      `${digits} --batch-size 512`,
      /only 585 steps.* give (--steps \d+)\./,
      '--steps 2343',
    );
    const flags = find(await plan(`${digits} --epochs 50`), /give (.*) instead of --epochs/);
    await expectPlan(`${digits} ${flags}`, '--steps 2343');
    await listGpus(t, 4);
    const smaller = /only 366 steps.*\. (--batch-size .*) gives more updates/;
    await follow('--workers 4 --epochs 50', smaller, '--epochs 50', '--steps 5859');
  },
  async 'no-scores'() {
    await follow(
      `${digits} --steps 200`,
      /are off.*\. (.*) turns them on/,
      '--quality-images 1000',
    );
  },
  async 'waiting-gpus'(t) {
    await listGpus(t, 4);
    const adviceFor = (line: string, share: number) =>
      adviseLater(line, ({ run, gpuBatchSize }) =>
        findWaitingGpus({ ...run, workers: 4, gpuBatchSize }, share),
      );
    assert.doesNotMatch((await adviceFor('--workers 4', 0.4))!, /--/);
    const line = '--workers 4 --batch-size 1024 --shards 4';
    const flags = find((await adviceFor(line, 0.4))!, /run with (.*) gives/);
    await expectPlan(`${line} ${flags}`, '--batch-size 4096', '--set width 32', '--steps 7031');
    assert.equal(await adviceFor(`${line} ${flags}`, (4 * 0.4) / (4 * 0.4 + 0.6)), undefined);
  },
  async 'slow-network'(t) {
    const traffic = {
      rounds: 10,
      seconds: 20,
      networkSeconds: 16,
      sentBytes: 1e8,
      receivedBytes: 1e8,
    };
    const cluster = { isMesh: false, hosts: ['a', 'b', 'c', 'd'], auditRate: 0 };
    const flagsFor = async (line: string) => {
      const advice = await adviseLater(line, ({ run }) =>
        findSlowNetwork({ ...cluster, run }, traffic),
      );
      return (advice!.match(/(?<=times with )--\S+ \S+/g) ?? []).join(' ');
    };
    const flags = await flagsFor(smallGan);
    assert.equal(flags, '--topology mesh --wire bf16-both');
    await expectPlan(`${smallGan} ${flags}`);
    // The next two runs would refuse --topology mesh, and --wire.
    const open = `${smallGan} --spawn --backend wasm --bind tcp://0.0.0.0:5555 --insecure`;
    assert.equal(await flagsFor(open), '--wire bf16-both');
    assert.equal(await flagsFor(`${await writeRecipe(t, 'w')} --steps 2 --epsilon 3`), '');
  },
  async 'batch-normalization'(t) {
    const recipe = await writeRecipe(t, 'w.square()');
    const file = words(recipe)[1]!;
    const source = await readFile(file, 'utf8');
    await writeFile(
      file,
      source.replace("'zeros' })", "'zeros' }), tf.layers.batchNormalization({ name: 'norm' })"),
    );
    const line = `${recipe} --steps 1 --batch-size 8 --shards 4`;
    const flags = find((await train(t, line)).output(), /too small.* run with (.*) has enough/);
    assert.equal(flags, '--shards 2');
    assert.doesNotMatch((await train(t, `${line} ${flags}`)).output(), /Batch normalization/);
  },
  async 'unreached-phase'(t) {
    const phaseOf = (name: string, from: number) =>
      `{ name: '${name}', from: ${from}, updates: 'net', inputs: ['real'], loss: of((w) => ({ loss: w })) }`;
    const phases = `phases: [${phaseOf('fit', 0)}, ${phaseOf('late', 5)}]`;
    const recipe = await writeRecipe(t, 'w', '', phases);
    await follow(`${recipe} --steps 5`, /'late' never runs.* at least (--steps \d+)/, '--steps 6');
  },
  async 'unreached-decay'(t) {
    for (const schedule of ['warmupSteps: 9', 'warmupSteps: 1, holdSteps: 8']) {
      const recipe = await writeRecipe(t, 'w', `schedule: { kind: 'cosine', ${schedule} }`);
      await follow(
        `${recipe} --steps 4`,
        /learning rate of net .* at least (--steps \d+)/,
        '--steps 10',
      );
    }
  },
  async 'spent-schedule'(t) {
    const fixed = await writeRecipe(t, 'w', "schedule: { kind: 'cosine', steps: 3 }");
    await follow(`${fixed} --steps 9`, /train nothing.* With (.*), the run ends/, '--steps 3');
    const recipe = await writeRecipe(t, 'w.sub(1).square()', "schedule: { kind: 'cosine' }");
    // As a private run that was made longer.
    const { directory } = await train(t, `${recipe} --steps 8 --schedule-steps 2`);
    const command = find(await plan(`--resume --run-dir ${directory}`), quotedCommand);
    await expectPlan(command, '--steps 6', `--init-from ${directory}`);
  },
  async overfitting(t) {
    const heldOut =
      "evaluations: [{ name: 'test', inputs: ['real'], metrics: of((w) => ({ loss: w.sub(0.4).square() })) }]";
    const recipe = await writeRecipe(t, 'w.sub(1).square()', '', heldOut);
    const first = await train(t, `${recipe} --steps 20 --evaluate-every 5`);
    const second = await train(t, find(first.output(), lastCommand));
    assert.match(second.output(), /The best model, with loss \S+ after step 5/);
    assert.doesNotMatch(second.output(), lastCommand);
    // Media are evaluated by default.
    const { argsFor } = await writeRecipeFiles(await temporaryDirectory(t));
    assert.doesNotMatch(
      await plan(`${argsFor('music').join(' ')} --hold-out 0.3 --keep-best loss`),
      /REFUSED/,
    );
  },
  async collapse(t) {
    const recipe = await writeRecipe(t, 'w.sub(1e-6).square().add(1)');
    const first = await train(
      t,
      `${recipe} --batch-size 1 --steps 400 --checkpoint-every 100 --learning-rate 1.03`,
    );
    const command = find(first.output(), lastCommand);
    assert.ok(
      command.includes(`--run-dir ${first.directory}-2 `) &&
        command.endsWith(' --learning-rate 0.05'),
      command,
    );
    assert.doesNotMatch((await train(t, command)).output(), /WARN/);
    const refusal = await plan(`--resume --run-dir ${first.directory} --seed 7`);
    // A checkpoint comes some steps late if the one before it is still being written.
    assert.match(refusal, /--init-from \S+step-000[12]\d\d /);
  },
  async 'changed-resume'(t) {
    const { directory } = await train(t, smallGan);
    const advised = async (flags: string) =>
      find(await plan(`--resume --run-dir ${directory} ${flags}`), quotedCommand);
    const command = await advised('--batch-size 16 --learning-rate 0.001 --steps 3');
    assert.ok(command.includes(`--run-dir ${directory}-2`), command);
    await expectPlan(
      command,
      '--batch-size 16',
      '--learning-rate 0.001',
      '--steps 3',
      '--set width 2',
    );
    await expectPlan(await advised('--batch-size 2'), '--shards 2');
    const shallow = await plan(await advised('--set depth=0'));
    assert.doesNotMatch(shallow, /REFUSED|WARN (?!The recipe is not the one)/);
    for (const setting of ['depth 0', 'width 2', 'classes false'])
      assert.ok(shallow.includes(`\n--set ${setting} `), shallow);
    const other = join((await writeRecipeFiles(await temporaryDirectory(t))).folder, 'one-hot.npz');
    const next = await train(t, (await advised(`--data ${other}`)).replace('--dry-run', ''));
    assert.match(next.output(), / 8 samples/);
    assert.match(await plan(`--step 1 --run-dir ${directory}`), /--step requires --resume/);
  },
  async 'taken-directory'(t) {
    const directory = join(await temporaryDirectory(t), 'run');
    const line = `${smallGan} --run-dir ${directory}`;
    const lonely = words(
      `${line} --shards 1 --join-timeout 0.1 --bind tcp://127.0.0.1:0 --metrics-port 0`,
    );
    await start(t, 'coordinator', lonely).exited;
    assert.match(
      (await train(t, smallGan, directory)).output(),
      /has not trained a step, so this one replaces it/,
    );
    await follow(line, /holds a run already\. Add (--resume)/);
    await follow(`${line} --shards 2`, /holds a run already.* Give (.*) instead/, '--shards 2');
    await expectPlan(
      find(await plan(`--config ${directory}/config.json --run-dir ${directory}`), quotedCommand),
    );
  },
};

describe('command line advice', () => {
  for (const topic of topics)
    test(`the advice on ${topic} works`, { skip: needsShell }, async (t) => {
      await listGpus(t, 0);
      await trials[topic](t);
    });

  test(
    "fine-tuning reuses the earlier run's data, or asks for --data",
    { skip: needsShell },
    async (t) => {
      const data = join(await temporaryDirectory(t), 'images');
      const names = ['bars/1', 'bars/2', 'dots/1', 'dots/2', 'masks/1'];
      await writeFiles(data, {
        ...Object.fromEntries(names.map((name) => [`${name}.png`, png(28)])),
        'dots/x.png': 'damaged',
        'dots/y.png': 'damaged',
      });
      const line = `${smallGan} --recipe conv-gan --data ${data} --exclude masks`;
      const { directory } = await train(
        t,
        `${line} ${find(await plan(line), /give (--exclude \S+)/)}`,
      );
      for (const flags of ['', '--recipe conv-gan'])
        assert.ok(
          (await plan(`--init-from ${directory} ${flags}`)).includes(
            `--data ${data} earlier run\nsamples 4 `,
          ),
        );
      // Released runs that went on with MNIST have no data in their config.json.
      const path = join(directory, 'on-mnist.json');
      const config = JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as object;
      await writeFile(
        path,
        JSON.stringify({
          ...config,
          data: undefined,
          exclude: undefined,
          pictureSize: undefined,
          initFrom: directory,
        }),
      );
      assert.doesNotMatch(await plan(`--config ${path}`), /--data \//);
      const other = `--init-from ${directory} --recipe gan`;
      const mnist = find(await plan(other), /REFUSED .* another recipe.* or (--data .+) for MNIST/);
      assert.doesNotMatch(await plan(`${other} ${mnist}`), /REFUSED .* another recipe/);
      await rm(data, { recursive: true });
      assert.match(await plan(`--init-from ${directory}`), /REFUSED .* --data .* no longer exists/);
    },
  );

  test(
    '--dry-run explains the step count without opening ports or writing files',
    { skip: needsShell },
    async (t) => {
      await listGpus(t, 0);
      const folder = await temporaryDirectory(t);
      const taken = createServer().listen(0, '127.0.0.1');
      t.after(() => taken.close());
      await once(taken, 'listening');
      const { port } = taken.address() as AddressInfo;
      const program = start(
        t,
        'coordinator',
        words(`--dry-run --metrics-port ${port} --bind tcp://127.0.0.1:${port}`),
        {},
        folder,
      );
      assert.equal((await program.exited).code, 0);
      assert.match(
        program.output(),
        /^--steps +2343 +from epochs and batch size: 5 epochs x 60000 samples \/ 128 per step$/m,
      );
      assert.deepEqual(await readdir(folder), []);
    },
  );
});

describe('--dry-run', { skip: needsShell }, () => {
  const warningsIn = (output: string): string[] => output.match(/(?<=WARN ).*/g) ?? [];

  test('prints the same warnings as the real run', async (t) => {
    await listGpus(t, 0);
    const recipe = await writeRecipe(t, 'w.sub(1).square()');
    const { directory } = await train(t, `${recipe} --steps 1 --batch-size 4`);
    const changed = await writeRecipe(t, 'w.sub(2).square()');
    const line = `--config ${directory}/config.json ${changed} --epsilon 3`;
    const planned = warningsIn(await plan(line));
    assert.match(planned.join('\n'), /^The recipe is not the one.*\n./);
    const [beforeWorkers] = (await train(t, line)).output().split('INFO Recipe ');
    assert.deepEqual(planned, warningsIn(beforeWorkers!));
  });

  test('reports missing keys, tokens and checkpoints', async (t) => {
    await listGpus(t, 0);
    const { directory } = await train(t, `${smallGan} --steps 2`);
    for (const flag of ['--keys', '--metrics-token'])
      assert.match(await plan(`${digits} ${flag} ${directory}/missing`), /REFUSED .*missing/);
    const resume = `--resume --run-dir ${directory}`;
    assert.match(await plan(`${resume} --steps 1`), /REFUSED .* it is already past step 1/);
    await rm(join(directory, 'checkpoints'), { recursive: true });
    assert.match(await plan(resume), /REFUSED The checkpoints .* are gone/);
    assert.ok(!(await readdir(directory)).includes('checkpoints'));
  });

  test('shows tf32 only for GPUs', async (t) => {
    await listGpus(t, 0);
    await expectPlan(`${digits} --spawn --backend wasm`, '--precision float32');
    await listGpus(t, 1);
    await expectPlan(`${digits} --spawn --backend cuda`, '--precision tf32');
  });
});

describe('command line advice', () => {
  test('one error lists every option that --patience requires', { skip: needsShell }, async (t) => {
    await listGpus(t, 0);
    const folder = await temporaryDirectory(t);
    const rows = Array.from({ length: 40 }, (_, row) => `${row % 7},${row / 4}\n`);
    await writeFiles(folder, { 'table.csv': `size,price\n${rows.join('')}` });
    const line = `--data ${folder}/table.csv --steps 2 --patience 5`;
    const flags = find(await plan(line), /REFUSED .*: add (.*)\. METRIC .* error /);
    assert.equal(flags, '--keep-best METRIC --evaluate-every epoch --hold-out 0.1');
    assert.match(
      (await train(t, `${line} ${flags.replace('METRIC', 'error')}`)).output(),
      /The best model, with error/,
    );
    await follow(`${digits} --patience 5`, /REFUSED .*: add (--keep-best fid)\.$/);
  });

  test(
    '--config drops the settings that a different recipe lacks',
    { skip: needsShell },
    async (t) => {
      await listGpus(t, 0);
      const { directory } = await train(t, smallGan);
      const line = `--config ${directory}/config.json --recipe dcgan`;
      const output = await plan(line);
      assert.match(output, /Left out --set width=2 classes=false of --config/);
      assert.doesNotMatch(output, /REFUSED/);
      assert.match(await plan(`${line} --set width=2`), /REFUSED .*--set/);
    },
  );

  test(
    'a resumed run keeps its GPU model, even if a better one is available',
    { skip: needsShell },
    async (t) => {
      const { directory } = await train(t, smallGan);
      const events = join(directory, 'events.jsonl');
      await writeFile(
        events,
        (await readFile(events, 'utf8')).replace(
          /"device":"[^"]*"/,
          '"device":"NVIDIA A10 (GPU 0)"',
        ),
      );
      await listGpus(t, 3, 'A10');
      const modelFor = async (line: string) =>
        find(await plan(`${line} --spawn --backend cuda`), /^devices .* NVIDIA (.*)$/m);
      assert.equal(await modelFor(smallGan), 'A100');
      assert.equal(await modelFor(`--resume --run-dir ${directory}`), 'A10');
      assert.equal(await modelFor(`--config ${directory}/config.json --workers 1`), 'A10');
    },
  );
});
