/**
 * `npm run test:gpu` itself, with its smallest sizes: on wasm beside a backend that cannot work, and
 * in the long form on the stand-in and on WebGPU.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../support/harness.ts';
import { isLong, longOnly } from '../support/form.ts';
import { webgpu } from '../webgpu/adapter.ts';
import { writeArchive } from './archive.ts';
import { type Machine, standIn, withoutCuda } from './stand-in/stand-in.ts';

const program = fileURLToPath(new URL('main.ts', import.meta.url));
/** The second has state: moving averages. */
const twoRecipes = ['--recipes', 'gan,dcgan'];
/** Hides a GPU in software, on which doctor would train for half a minute. */
const withoutVulkan = { VK_DRIVER_FILES: '/none.json', VK_ICD_FILENAMES: '/none.json' };

async function testGpu(
  t: TestContext,
  args: readonly string[],
  environment = {},
): Promise<{ code: number; report: string }> {
  const file = join(await temporaryDirectory(t), 'report.md');
  const all = [
    '--conditions=source',
    '--import',
    'tsx',
    program,
    '--quick',
    '--minutes',
    '100',
    '--report',
    file,
    ...args,
  ];
  const child = spawn(process.execPath, all, {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: { ...process.env, ...environment },
  });
  const [code] = (await once(child, 'close')) as [number];
  return { code, report: await readFile(file, 'utf8') };
}

/** A machine without WebGPU. With `differences` and TensorFlow for CUDA, it has the stand-in's GPUs. */
async function createEnvironment(
  t: TestContext,
  differences: Partial<Machine> | undefined,
): Promise<NodeJS.ProcessEnv> {
  const directory = await temporaryDirectory(t);
  const machine =
    withoutCuda || differences === undefined
      ? {}
      : await standIn(directory, { ...differences, hasTensorCores: true });
  return { ...machine, ...withoutVulkan, XDG_CACHE_HOME: join(directory, 'cache') };
}

/**
 * The stand-in interprets every kernel, so all recipes take long. Speed is measured on GPUs that
 * only count. A report begins with doctor, which trains on each GPU, so only the checks with several
 * workers get four.
 */
const onStandIn = [
  { flags: '--checks gradients', computes: true },
  { flags: '--checks workers,recipes', computes: true, gpus: 4 },
  { flags: '--checks card', computes: true, fewestRows: 4 },
  { flags: '--checks speed', computes: false, gpus: 4 },
];

describe('GPU test report', () => {
  test("starts with doctor's findings and continues after a failing backend", async (t) => {
    // Other tests of the short form have the same gradients on the stand-in.
    const backend = withoutCuda || !isLong ? 'wasm' : 'cuda';
    const recipes = isLong ? ['classifier', 'resnet-classifier'] : ['classifier'];
    const { code, report } = await testGpu(
      t,
      [
        '--recipes',
        recipes.join(),
        '--backends',
        `webgpu,${backend}`,
        '--checks',
        'gradients,recipes',
      ],
      await createEnvironment(t, backend === 'cuda' ? { computes: true } : undefined),
    );
    assert.equal(code, 1, report);
    assert.match(report, /^```text\nfine +versions +Lockstep /);
    assert.match(
      report,
      /^\| webgpu \| gradients of classifier \| FAILS \| webgpu computed no gradients: .+ \|$/m,
    );
    assert.match(
      report,
      /^\| (cuda|wasm) \| gradients of classifier \| holds \| Bits repeat; \S+ from \w+ \(0\.001 is allowed\)\. \|$/m,
    );
    assert.match(report, /^\| webgpu \| training classifier \| FAILS \| .+ \|$/m);
    for (const recipe of recipes)
      assert.ok(
        report.includes(`| ${backend} | training ${recipe} | holds | Trained 2 steps. |`),
        report,
      );
  });

  test('the packed archive trains without the checkout or npm', { skip: longOnly }, async (t) => {
    const directory = await temporaryDirectory(t);
    const archive = join(directory, 'gpu.tar.gz');
    await writeArchive(archive, ['webgpu']);
    await promisify(execFile)('tar', ['-xf', archive, '-C', directory]);
    const args = [
      '--quick',
      '--minutes',
      '100',
      '--backends',
      'wasm',
      '--recipes',
      'gan,gpt',
      '--checks',
      'gradients,recipes',
    ];
    // A shell, and none of this process's variables.
    const environment = { PATH: '/usr/bin:/bin', HOME: directory, TMPDIR: directory };
    const { stdout } = await promisify(execFile)(join(directory, 'lockstep-gpu/test-gpu'), args, {
      cwd: '/',
      env: environment,
    });
    assert.match(stdout, /^holds +wasm, gradients of gpt: /m);
    // `gpt` reads text, which lies in the archive.
    assert.match(stdout, /^holds +wasm, training gpt: /m);
  });

  test('WebGPU gradients are deterministic and match the CPU', { skip: longOnly }, async (t) => {
    if ((await webgpu(t)) === undefined) return;
    const { code, report } = await testGpu(t, [
      ...twoRecipes,
      '--backends',
      'webgpu',
      '--checks',
      'gradients',
    ]);
    assert.equal(code, 0, report);
  });

  for (const { flags, computes, gpus = 1, fewestRows = 5 } of onStandIn)
    test(
      `the checks of ${flags} pass on the simulated GPU`,
      { skip: withoutCuda || longOnly },
      async (t) => {
        const args = ['--backends', 'cuda', ...flags.split(' ')];
        const { code, report } = await testGpu(
          t,
          args,
          await createEnvironment(t, { gpus, computes }),
        );
        assert.equal(code, 0, report);
        assert.ok(report.match(/^\| cuda \| /gm)!.length >= fewestRows, report);
      },
    );
});
