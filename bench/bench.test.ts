/**
 * The benchmark program itself, on its shortest work: that it runs, says what it skipped, and
 * writes what it promises.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { encryptionChoices } from '@lockstep/shared';
import { parseOptions } from './options.ts';
import { carrierFault, carriers } from './carriers.ts';
import { isLong } from '../test/support/form.ts';

/**
 * The ways for tensors to travel that these tests measure: all of them only in long tests, since
 * each starts a coordinator and two workers, and inline-tcp three of those, for its keys.
 */
const measuredCarriers = isLong ? carriers : carriers.slice(0, 1);

const program = fileURLToPath(new URL('main.ts', import.meta.url));

async function bench(args: readonly string[]): Promise<{ code: number | null; output: string }> {
  const child = spawn(
    process.execPath,
    ['--conditions=source', '--import', './scripts/run-sources.mjs', program, ...args],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, output };
}

describe('bench command', () => {
  test('writes JSON and Markdown results, and skips PyTorch if it is missing', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-test-'));
    t.after(() => rm(directory, { recursive: true, force: true }));
    const json = join(directory, 'results.json');
    const markdown = join(directory, 'page.md');
    await writeFile(
      markdown,
      'before\n<!-- bench:synchronisation -->\n<!-- /bench:synchronisation -->\nafter\n',
    );
    const flags = [
      '--quick',
      '--repeats',
      '1',
      '--workers',
      '2',
      '--python',
      join(directory, 'python'),
      '--carriers',
      measuredCarriers.map(({ name }) => name).join(),
      '--json',
      json,
      '--markdown',
      markdown,
    ];
    const { code, output } = await bench(['synchronisation', ...flags]);
    assert.equal(code, 0, output);
    assert.match(
      output,
      /Skipped: Gloo all_reduce\. There is no such interpreter .*pip install torch==/,
    );
    const { machine, reports } = JSON.parse(await readFile(json, 'utf8')) as {
      machine: { cores: number };
      reports: { results: { name: string; samples?: number[] }[] }[];
    };
    assert.ok(machine.cores > 0);
    const measured = reports[0]!.results.filter(({ samples }) =>
      samples?.every((value) => value > 0),
    );
    const usable = measuredCarriers.filter((carrier) => carrierFault(carrier) === undefined);
    assert.deepEqual(
      measured.map(({ name }) => name),
      [
        ...usable.map(({ name }) => `Lockstep ${name}`),
        ...(isLong
          ? encryptionChoices.map((each) => `Lockstep inline-tcp with keys, --encrypt ${each}`)
          : []),
        'zeromq.js alone, tcp',
      ],
    );
    const page = await readFile(markdown, 'utf8');
    assert.match(
      page,
      /^before\n<!-- bench:synchronisation -->\n[^]*\| zeromq.js alone, tcp \|[^]*Node v[^]*<!-- \/bench:synchronisation -->\nafter\n$/,
    );
    assert.match(
      page,
      /Made by `npm run bench -- synchronisation --quick --repeats 1 --workers 2 --carriers [\w,-]+`/,
    );
    assert.ok(!page.includes(directory), 'the page shows whose machine it was');
  });

  test('calls names the layer and the speed of each product of a model', async () => {
    const { code, output } = await bench(['calls', '--quick', '--rows', 'normalized-mlp']);
    assert.equal(code, 0, output);
    assert.match(
      output,
      /dot\(100\).* _FusedMatMul \[1,64,100\] \[1,100,256\] -> \[1,64,256\] +[\dx]+v[\dx]* +\d+ +[\d.]+ +\d+ % +\d+ +\d+\n/,
    );
  });

  test('a mistake on the command line gives one sentence and exit code 2', async () => {
    for (const [args, sentence] of [
      [['--repeats', '0'], /--repeats takes whole numbers from 1 to 100, not '0'/],
      [
        ['--recipe', 'vae'],
        /--recipe takes conv-gan, gan-seed, dcgan, pictures-32, captions-32, pictures-64, stylegan, gpt, llama, which the PyTorch peer has too, not 'vae'/,
      ],
      [['--backends', 'cuda'], /--backends takes jit, wasm, tensorflow, tensorflow-eager/],
      [['--carriers', 'pigeon'], /--carriers takes shm, inline-ipc, inline-tcp/],
      [['--processor-time'], /--processor-time needs the name main-job/],
      [['--sizes', 'huge'], /--sizes takes small, large, or both/],
      [['--fast'], /--fast/],
    ] as const) {
      assert.throws(() => parseOptions(args, []), { exitCode: 2, message: sentence });
    }
    const { code, output } = await bench(['speed']);
    assert.equal(code, 2, output);
    assert.match(output, /There is no benchmark 'speed'\. Benchmarks are main-job, /);
  });
});
