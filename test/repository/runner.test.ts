/** scripts/test.mjs on the files of runner-cases/, which pass, fail, crash and hang. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { smallDisk } from '../../packages/shared/src/disk/testing.ts';
import { launch, root, temporaryDirectory, within } from '../support/harness.ts';

const fileOf = (name: string): string => `test/repository/runner-cases/${name}.ts`;

async function runTests(t: TestContext, args: readonly string[], environment = {}) {
  const runner = launch(t, [process.execPath, 'scripts/test.mjs', ...args], environment);
  const { code } = await within(runner, 'the end of the tests', runner.exited);
  const output = runner.output();
  return { code, output, counts: /^(\d+ passed.*) in \d+ s$/m.exec(output)?.[1] };
}

describe('the test runner', () => {
  test('reports each file of a shared process, and how to repeat a failure', async (t) => {
    const { code, output, counts } = await runTests(t, ['passes', 'fails'].map(fileOf));
    assert.deepEqual([code, counts], [1, '2 passed, 1 failed, 1 skipped']);
    assert.match(output, /^✔ \S+\/passes\.ts \(1 passed, 1 skipped, /m);
    assert.match(output, /^✖ \S+\/fails\.ts \(1 failed, 1 passed, /m);
    // .ci/run reads these lines.
    assert.match(output, /^Skipped:\n +1 {2}needs a GPU\n {12}\S+\/passes\.ts$/m);
    assert.match(output, /outer > fails \(in a subtest\) > inner\n +Error: the planned failure/);

    const [, file, pattern] =
      /Repeat: node scripts\/test\.mjs .*?(\S+) --test-name-pattern "(.*)"/.exec(output)!;
    const repeated = await runTests(t, [file!, '--test-name-pattern', pattern!]);
    assert.deepEqual([repeated.code, repeated.counts], [1, '0 passed, 1 failed, 0 skipped']);
  });

  for (const [behaviour, names, message] of [
    ['exits with code 0 before its tests end', ['exits'], /code 0 before its tests ended/],
    ['throws after its tests have passed', ['throws-late'], /thrown after the test/],
    ['hangs', ['hangs'], /No test has begun or ended for 1 s/],
  ] as const)
    test(`fails if a file ${behaviour}`, async (t) => {
      const limit = behaviour === 'hangs' ? { LOCKSTEP_WATCHDOG_SECONDS: '1' } : {};
      const { code, output, counts } = await runTests(t, names.map(fileOf), limit);
      assert.equal(code, 1);
      assert.match(counts!, / [1-9]\d* failed/);
      assert.match(output, message);
    });

  test('names the files that die while they load, and runs the others', async (t) => {
    // Git ignores this folder, and the checks would refuse the file elsewhere.
    const unbundled = 'test/repository/runner-cases/dist/unbundled.ts';
    await writeFiles(root, { [unbundled]: "import './absent.ts';" });
    t.after(() => rm(dirname(join(root, unbundled)), { recursive: true }));
    const files = [...['exits-on-load', 'passes', 'throws-on-load'].map(fileOf), unbundled];
    const { code, output } = await runTests(t, files);
    assert.equal(code, 1);
    assert.match(output, /^✔ \S+\/passes\.ts \(1 passed, 1 skipped, /m);
    const failed = new Set(output.match(/(?<=^✖ )\S+/gm));
    assert.deepEqual(failed, new Set(files.filter((file) => file !== fileOf('passes'))));
    for (const cause of [/thrown while loading/, /Could not resolve/]) assert.match(output, cause);
  });

  test("hides the user's variables, GPUs and folders from tests", async (t) => {
    const folder = await temporaryDirectory(t);
    const [home, temporary] = ['home', 'tmp'].map((name) => join(folder, name)) as [string, string];
    for (const each of [home, temporary]) await mkdir(each);
    const own = {
      AWS_ENDPOINT_URL_S3: 'x',
      LOCKSTEP_ARITHMETIC_WITHOUT: 'x',
      HTTPS_PROXY: 'x',
      ANY: 'x',
    };
    const folders = { HOME: home, USERPROFILE: home, TMPDIR: temporary, TEMP: temporary };
    const { code, output } = await runTests(t, [fileOf('sees-machine')], {
      ...own,
      ...folders,
      CUDA_VISIBLE_DEVICES: '0',
      TSX_DISABLE_CACHE: '1',
    });
    assert.equal(code, 0, output);
    const seen = JSON.parse(/^Environment: (.*)$/m.exec(output)![1]!) as Record<string, string>;
    assert.deepEqual(
      Object.keys(own).filter((name) => name in seen),
      [],
    );
    assert.equal(seen['CUDA_VISIBLE_DEVICES'], '-1');
    assert.deepEqual([await readdir(home), await readdir(temporary)], [[], []]);
  });

  test('gives tests another temporary folder than one with noexec', async (t) => {
    const disk = smallDisk(t, 1024);
    if (disk === undefined) return;
    execFileSync('mount', ['-o', 'remount,noexec', disk]);
    const environment = { TMPDIR: disk, TSX_DISABLE_CACHE: '1' };
    const { code, output } = await runTests(t, [fileOf('sees-machine')], environment);
    assert.equal(code, 0, output);
    assert.ok(!output.includes(`"TMPDIR":"${disk}`), output);
  });

  test('ends quietly when nobody reads its output', async (t) => {
    const runner = launch(t, [process.execPath, 'scripts/test.mjs', fileOf('passes')]);
    runner.child.stdout!.destroy();
    const { code } = await within(runner, 'the end of the tests', runner.exited);
    assert.deepEqual([code, runner.output()], [141, '']);
  });

  test('names a program that outlives its tests', async (t) => {
    const { code, output } = await runTests(t, [fileOf('lingers')]);
    assert.equal(code, 0);
    assert.match(output, /was kept alive by:\n.* --eval setTimeout/);
  });

  test('skips what needs jit on a processor without it, and nothing else', async (t) => {
    const NODE_OPTIONS = `--import=${new URL('../systems/without-avx2.mjs', import.meta.url).href}`;
    const { output, counts } = await runTests(t, ['needs-jit', 'fails'].map(fileOf), {
      NODE_OPTIONS,
      LOCKSTEP_REQUIRE_JIT: '0',
    });
    assert.equal(counts, '1 passed, 1 failed, 1 skipped');
    assert.match(output, /^Skipped:\n +1 {2}Backend jit: .*\n +\S+\/needs-jit\.ts$/m);
  });

  test('fails if --test-name-pattern selects no test', async (t) => {
    const { code, output } = await runTests(t, [fileOf('fails'), '--test-name-pattern', 'absent']);
    assert.equal(code, 1);
    assert.match(output, /No test has run/);
  });
});
