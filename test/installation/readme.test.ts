/**
 * Every command in the README, in docs/reference/cli.md and in the comments of examples/, on a
 * clean copy of the project, as a newcomer would type it; training ones are shortened by extra
 * flags. The short form runs a newcomer's first commands. Of the others, whose recipes and formats
 * have tests of their own, it only checks the flags.
 *
 * A command that is there but not in this file's tables fails the test, and the other way round.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { predict } from '../../packages/coordinator/src/commands/predicting/predict.ts';
import { sample } from '../../packages/coordinator/src/commands/sampling/sample.ts';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import type { TestReference } from '../faults/table.ts';
import { isLong } from '../support/form.ts';
import { copyProject, linkPackages, projectFiles } from '../support/clean-copy.ts';
import { root, temporaryDirectory } from '../support/harness.ts';

/** Flags that shorten a training command to a handful of steps, on ports of its own. */
const short = '--steps 4 --grid-every 2 --metrics-port 0 --batch-size 16';
const anyPort = '--bind tcp://127.0.0.1:0';
/** Flags of training commands that spawn their workers. */
const spawned = `${short} ${anyPort}`;
const smallDiffusion = `--set width=8 drawingSteps=1 --picture-size 16 --workers 1 ${spawned} --grid-every 0`;

interface Outcome {
  readonly code: number;
  readonly output: string;
}

interface Checkout {
  readonly directory: string;
  readonly environment: NodeJS.ProcessEnv;
  /** Runs a command line in the copy of the project. */
  run(line: string): Promise<Outcome>;
}

const prints = (line: string, expected: RegExp) => async (checkout: Checkout) => {
  const { code, output } = await checkout.run(line);
  assert.equal(code, 0, output);
  assert.match(output, expected);
};

const trainsMedium = (data: string, recipe: string, settings: string, more = '') =>
  prints(
    `coordinator --spawn --data data/${data} --set ${settings} --workers 1 ${spawned} ${more}`,
    new RegExp(`using the recipe ${recipe}`),
  );

/**
 * How each documented command is tested, in this order: an earlier one makes what a later one
 * needs.
 */
const commands: Record<string, (checkout: Checkout, t: TestContext) => Promise<void>> = {
  'npm ci && npm start': async (checkout) => {
    // The packages of this checkout come from `npm ci` too.
    if (!isLong) await linkPackages(checkout.directory);
    const { code, output } = await checkout.run(
      `${isLong ? 'npm ci && ' : ''}npm start -- ${short} ${anyPort}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /Images of step 2: (\S+\.png)/);
    const weightsIn = (text: string): readonly string[] =>
      text.match(/(?<=Weights \(SHA-256\):.*) \w+ [0-9a-f]{8}/g) ?? [];
    assert.equal(weightsIn(output).length, 2, output);
    assert.match(output, /Recipe conv-gan: [^]*Evaluation quality after step 4: fid/);
    const [, sevens] = /^ {2}(npx .* sample --class 7)$/m.exec(output) ?? [];
    await prints(sevens!, /seed-0-7/)(checkout);
    const [, again] =
      /^Try next:$[^]*^ {2}(npx .* --workers 1 --spawn)$.*the same weights, bit for bit$/ms.exec(
        output,
      ) ?? [];
    assert.deepEqual(
      weightsIn((await checkout.run(`${again} ${short} ${anyPort}`)).output),
      weightsIn(output),
    );
  },
  'npm run link': async (checkout) => {
    const { code, output } = await checkout.run('npm run link && lockstep-native --help');
    assert.equal(code, 0, output);
    assert.match(output, /^ {2}lockstep-native --cuda$/m);
  },
  'coordinator --help': async (checkout) =>
    assert.match(
      (await checkout.run('coordinator --help')).output,
      /Examples:[\s\S]*coordinator --workers 4 --spawn/,
    ),
  'worker --help': async (checkout) =>
    assert.match((await checkout.run('worker --help')).output, /Examples:[\s\S]*worker --gpu 0/),
  'coordinator recipe gan > my-gan.ts': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator recipe gan > my-gan.ts && coordinator --recipe ./my-gan.ts --spawn --workers 1 ${spawned}`,
    );
    assert.equal(code, 0, output);
  },
  'coordinator --resume': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --resume --spawn --workers 2 --steps 6 --metrics-port 0 ${anyPort}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /Resuming after step 4/);
  },
  'coordinator --config runs/NAME/config.json --spawn': async (checkout) => {
    const { output: newest } = await checkout.run('ls -t runs | head -1');
    const { code, output } = await checkout.run(
      `coordinator --config runs/${newest.trim()}/config.json --spawn --workers 1 ${anyPort} --metrics-port 0`,
    );
    assert.equal(code, 0, output);
  },
  'coordinator --spawn --recipe examples/lsgan.mjs': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --recipe examples/lsgan.mjs --workers 1 ${spawned}`,
    );
    assert.equal(code, 0, output);
    const next = await checkout.run(/To generate samples: (.*)/.exec(output)![1]!);
    assert.equal(next.code, 0, next.output);
  },
  'coordinator export --to runs/page': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator export --to runs/page && ls runs/page/index.html',
    );
    assert.equal(code, 0, output);
  },
  'coordinator --recipe examples/points.mjs --data examples/points.npy --workers 2 --spawn': async (
    checkout,
  ) => {
    const line =
      'coordinator --recipe examples/points.mjs --data examples/points.npy --workers 2 --spawn';
    const { code, output } = await checkout.run(`${line} ${spawned}`);
    assert.equal(code, 0, output);
    assert.match(output, /Plot of step 2: .*\.csv/);
  },
  'coordinator --recipe examples/cars.mjs --data examples/cars.csv --hold-out 0.2 --evaluate-every 100 --spawn':
    async (checkout) => {
      const line =
        'coordinator --recipe examples/cars.mjs --data examples/cars.csv --hold-out 0.2 --evaluate-every 100 --spawn';
      const { code, output } = await checkout.run(
        `${line} --workers 1 --metrics-port 0 ${anyPort}`,
      );
      assert.equal(code, 0, output);
      const error = Number(/Evaluation test after step 600: error (\d+\.\d+)/.exec(output)?.[1]);
      assert.ok(error < 2, output);
    },
  'coordinator --workers 4 --spawn --recipe ./my-recipe.mjs': async (checkout) => {
    const line = `coordinator --workers 4 --spawn --recipe ./my-recipe.mjs ${spawned}`;
    const { code, output } = await checkout.run(`cp examples/lsgan.mjs my-recipe.mjs && ${line}`);
    assert.equal(code, 0, output);
  },
  'coordinator doctor': async (checkout) => {
    const { code, output } = await checkout.run('coordinator doctor');
    assert.equal(code, 0, output);
    assert.match(output, /This machine can train with jit/);
  },
  'node examples/data.mjs': async (checkout) => {
    const { code, output } = await checkout.run(
      `node examples/data.mjs ${isLong ? '' : 'patients book'} && node examples/data.mjs book`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /book\.txt is there already/);
  },
  'coordinator --spawn --data data/emoji --steps 3000': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --data data/emoji ${smallDiffusion}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /images in 9 folders: using the recipe pictures/);
  },
  'coordinator sample --class flags --count 16': async (checkout) => {
    const { code, output } = await checkout.run('coordinator sample --class flags --count 16');
    assert.equal(code, 0, output);
    assert.match(output, /16 images/);
  },
  'coordinator --spawn --data data/captioned --steps 3000': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --data data/captioned ${smallDiffusion}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /Captions: [\d,]+, from the column 'text'/);
  },
  'coordinator sample --prompt "blue square button" --count 16': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator sample --prompt "blue square button" --count 16',
    );
    assert.equal(code, 0, output);
    assert.doesNotMatch(output, /has not learned/);
  },
  'coordinator --spawn --data data/book.txt': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --data data/book.txt --workers 1 ${spawned} --steps 1`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /using the recipe gpt/);
  },
  'coordinator sample --prompt "The whale"': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator sample --prompt "The whale" --length 8',
    );
    assert.equal(code, 0, output);
    assert.match(output, /The whale/);
  },
  'coordinator --spawn --data data/chorales': trainsMedium(
    'chorales',
    'music',
    'width=32 layers=1 context=32',
  ),
  'coordinator sample --length 500': prints('coordinator sample --length 40 --count 2', /2 pieces/),
  'coordinator --spawn --data data/drums': trainsMedium(
    'drums',
    'sound',
    'width=8 samplingSteps=2',
    '--steps 1 --grid-every 0',
  ),
  'coordinator sample --class snare': prints(
    'coordinator sample --class snare --count 2',
    /2 sounds/,
  ),
  'coordinator --spawn --data data/moving': trainsMedium(
    'moving',
    'video',
    'width=16 code=4 drawingSteps=2',
    "--include '*00.gif'",
  ),
  'coordinator sample --count 8': prints('coordinator sample --count 8', /8 clips/),
  'coordinator --spawn --data examples/cars.csv': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --data examples/cars.csv --workers 1 ${spawned}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /using the recipe numbers/);
  },
  'coordinator predict --data examples/cars.csv': async (checkout) => {
    const { code, output } = await checkout.run('coordinator predict --data examples/cars.csv');
    assert.equal(code, 0, output);
  },
  'coordinator export --format onnx --to runs/onnx': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator export --format onnx --to runs/onnx && ls runs/onnx/*.onnx',
    );
    assert.equal(code, 0, output);
  },
  'coordinator --spawn --recipe table --data data/patients.csv --epsilon 3': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --recipe table --data data/patients.csv --epsilon 3 --workers 1 ${spawned}`,
    );
    assert.equal(code, 0, output);
  },
  'coordinator sample --count 1000': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator sample --count 1000 --to rows && cat rows/samples.csv',
    );
    assert.equal(code, 0, output);
    assert.match(output, /^age,sex,smoker,blood_pressure,ward$/m);
  },
  // A tiny ResNet stands for the published one.
  'coordinator --spawn --recipe stylegan --data data/emoji/smileys': async (checkout) => {
    await writeTinyResNet(join(checkout.directory, 'resnet'));
    const flags = `--init-from resnet --set width=4 --workers 1 --steps 1 --grid-every 0 --batch-size 4 --metrics-port 0 ${anyPort}`;
    const { code, output } = await checkout.run(
      `coordinator --spawn --recipe stylegan --data data/emoji/smileys ${flags}`,
    );
    assert.equal(code, 0, output);
  },
  'coordinator sample --count 16': async (checkout) => {
    const { code, output } = await checkout.run('coordinator sample --count 16');
    assert.equal(code, 0, output);
    assert.match(output, /Sampling stylegan/);
  },
  // A tiny model stands for the published one.
  'coordinator --spawn --init-from hf:HuggingFaceTB/SmolLM2-135M-Instruct --data examples/chats.jsonl':
    async (checkout) => {
      await writeTinyLlama(join(checkout.directory, 'tiny'));
      const flags = `--workers 1 --steps 1 --metrics-port 0 ${anyPort}`;
      const { code, output } = await checkout.run(
        `coordinator --spawn --init-from tiny --data examples/chats.jsonl ${flags}`,
      );
      assert.equal(code, 0, output);
    },
  'coordinator sample --prompt "Where is my parcel?"': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator sample --prompt "Where is my parcel?" --length 4',
    );
    assert.equal(code, 0, output);
  },
  'coordinator export --format gguf --to support-bot': async (checkout) => {
    const { code, output } = await checkout.run(
      'coordinator export --format gguf --to support-bot && ls support-bot/model.gguf',
    );
    assert.equal(code, 0, output);
  },
  'coordinator --spawn': async (checkout) => {
    const { code, output } = await checkout.run(
      `coordinator --spawn --workers 1 --steps 1 --grid-every 0 --metrics-port 0 ${anyPort}`,
    );
    assert.equal(code, 0, output);
    assert.match(output, /Recipe conv-gan: 1 step .* batch size 128 in 4 shards/);
  },
  'coordinator recipe --list': prints('coordinator recipe --list', /^conv-gan +Convolutional GAN/m),
  'coordinator status --json': prints('coordinator status --json', /"state": "completed"/),
  'coordinator watch runs': async (checkout) => {
    // Ctrl-C after it has served its page once.
    const watch = spawn('coordinator', ['watch', 'runs'], {
      cwd: checkout.directory,
      env: checkout.environment,
      detached: true,
    });
    let output = '';
    const page = await new Promise<string>((resolve, reject) => {
      watch.stdout.on('data', (text: Buffer) => {
        output += text.toString();
        const found = /Live page at (http:\S+)/.exec(output);
        if (found !== null) resolve(found[1]!);
      });
      watch.once('exit', () => reject(new Error(output)));
    });
    const ended = new Promise((resolve) => watch.once('exit', resolve));
    assert.match(await (await fetch(page)).text(), /<title>/);
    process.kill(-watch.pid!, 'SIGINT');
    await ended;
  },
};

/** The commands that the short form runs too. */
const firstCommands = [
  'npm ci && npm start',
  'npm run link',
  'coordinator --help',
  'worker --help',
  'coordinator recipe --list',
  'coordinator recipe gan > my-gan.ts',
  'coordinator --resume',
  'coordinator export --to runs/page',
  'coordinator doctor',
  'node examples/data.mjs',
  'coordinator --spawn',
  'coordinator status --json',
  'coordinator watch runs',
];

const onFourGpus = {
  file: 'test/gpu/stand-in/machines.test.ts',
  name: 'four workers train the GAN on four GPUs',
};
const unpairedImages = {
  file: 'test/onnx/translation.test.ts',
  name: 'cyclegan agrees both ways, also where predict takes tiles',
};
const ownLayers = {
  file: 'test/onnx/own-layers.test.ts',
  name: 'trains identically on two workers, and its ONNX model matches sample',
};
/**
 * The commands that download gigabytes, need a GPU, take long or run the tests. Each names the test or the line
 * of the gate that covers it.
 */
const coveredElsewhere: Record<string, TestReference> = {
  'lockstep-native --cuda': { file: '.ci/run', name: 'bin/lockstep-native.js --cuda' },
  'coordinator --workers 4': onFourGpus,
  'worker --gpu 0': onFourGpus,
  'coordinator --spawn --dry-run': {
    file: 'test/commands/advice.test.ts',
    name: '--dry-run explains the step count',
  },
  'coordinator inspect runs/NAME': {
    file: 'test/commands/look-at-model.test.ts',
    name: "shows each weight's norm and gradient",
  },
  'coordinator --spawn --recipe examples/conv-wgan-gp.ts': ownLayers,
  'coordinator export --format onnx --to digits': ownLayers,
  'coordinator --spawn --recipe pix2pix --data data/restore': {
    file: 'test/recipes/translation.test.ts',
    name: 'trains on halves, and translates files at their own size',
  },
  'coordinator --spawn --recipe cyclegan --data data/ink': unpairedImages,
  'coordinator predict --data data/ink/testA --to inked': unpairedImages,
  'coordinator doctor --connect tcp://HOST:5555': {
    file: 'test/clusters/second-machine.test.ts',
    name: 'doctor --connect names each mistake',
  },
  'npm run docs': { file: '.ci/run', name: 'npm run build --prefix site' },
  'npm run test:gpu': {
    file: 'test/gpu/gpu.test.ts',
    name: "starts with doctor's findings",
  },
  'npm ci && npm test': { file: '.ci/run', name: `as-newcomer "$newcomer" 'npm test'` },
};
const knownCommands = [...Object.keys(commands), ...Object.keys(coveredElsewhere)];

describe('README commands', () => {
  test('every command in the README and examples is covered by a test', async () => {
    const examples = (await readdir(join(root, 'examples'))).map((name) => join('examples', name));
    const texts = await Promise.all(
      ['README.md', 'docs/guides/gallery.md', 'docs/reference/cli.md', ...examples].map((name) =>
        readFile(join(root, name), 'utf8'),
      ),
    );
    const named = new Set(texts.flatMap(commandsIn));
    assert.deepEqual(
      [...named].toSorted(),
      knownCommands.toSorted(),
      'the documents and this test name the same commands',
    );
    for (const [command, { file, name }] of Object.entries(coveredElsewhere))
      assert.ok(
        (await readFile(join(root, file), 'utf8')).includes(name),
        `${command}: ${file} has no '${name}'`,
      );
  });

  test('the commands work on a clean copy', async (t) => {
    const directory = join(await temporaryDirectory(t), 'lockstep');
    await copyProject(directory);
    const environment = newcomerEnvironment(join(directory, '../global'));
    const checkout: Checkout = {
      directory,
      environment,
      run: (line) => shell(line, directory, environment),
    };
    for (const [command, check] of Object.entries(commands))
      if (isLong || firstCommands.includes(command))
        await t.test(command, (inner) => check(checkout, inner));
  });

  test('the coordinator accepts the flags of the commands that are not run', async (t) => {
    const empty = await temporaryDirectory(t);
    const onRuns = new Map(Object.entries({ sample, predict, export: exportModel }));
    const assertAccepted = async (line: string): Promise<void> => {
      const [, ...args] = line.match(/"[^"]*"|\S+/g)!.map((word) => word.replaceAll('"', ''));
      const command = onRuns.get(args[0]!);
      if (command === undefined) resolveOptions(await parseCommandLine(args), undefined);
      // A command on a run looks for it only once it has checked its flags.
      else await assert.rejects(command([...args.slice(1), '--run-dir', empty]), /holds no run/);
    };
    for (const line of Object.keys(commands))
      if (!firstCommands.includes(line)) await t.test(line, () => assertAccepted(line));
    for (const line of ['coordinator --stepps 3', 'coordinator sample --cuont 3'])
      await assert.rejects(assertAccepted(line), /Unknown argument/);
  });

  // `--no` needs a `--` after it, which PowerShell drops: npm then takes the flags as its own.
  test('every documented npx command has a form that PowerShell passes on', async () => {
    const wrong: string[] = [];
    for (const file of await projectFiles()) {
      // A file deleted in the work tree and not yet in the index is not part of the project.
      const text = await readFile(join(root, file), 'utf8').catch(() => '');
      if (/npx (--no|--yes=false --) /.test(text)) wrong.push(file);
    }
    assert.deepEqual(wrong, []);
  });
});

/**
 * Finds the commands in a text: indented lines (in a comment too), and commands in backticks,
 * unless they only name a program or have an N.
 */
function commandsIn(text: string): string[] {
  const lines = [
    ...text.matchAll(
      /^(?: \*)? {4,5}((?:npm|node examples|coordinator|worker|lockstep-native)\b.*)$/gm,
    ),
  ].map((match) => match[1]!.trim());
  const inline = [...text.matchAll(/`((?:npm|coordinator|worker|lockstep-native)\b[^`]*)`/g)].map(
    (match) => match[1]!,
  );
  return [
    ...lines,
    ...inline.filter((each) => knownCommands.includes(each) || !/^\S+( [a-z]+)?$| N$/.test(each)),
  ];
}

/**
 * A shell that npm has not started, with a folder of its own for global packages, and without a GPU
 * in software.
 */
function newcomerEnvironment(prefix: string): NodeJS.ProcessEnv {
  const folders = process.env['PATH']!.split(delimiter).filter(
    (folder) => !folder.includes('node_modules'),
  );
  const PATH = [process.platform === 'win32' ? prefix : join(prefix, 'bin'), ...folders].join(
    delimiter,
  );
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(npm_.*|path|LOCKSTEP_WEBGPU_SOFTWARE)$/i.test(name),
  );
  return { ...Object.fromEntries(inherited), PATH, npm_config_prefix: prefix };
}

async function shell(line: string, cwd: string, env: NodeJS.ProcessEnv): Promise<Outcome> {
  const child = spawn('bash', ['-c', line], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text: Buffer) => (output += text.toString()));
  const code = await new Promise<number>((resolve) =>
    child.once('close', (status) => resolve(status ?? -1)),
  );
  return { code, output };
}
