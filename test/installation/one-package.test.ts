/**
 * The whole of Lockstep as one package: installed from a tarball by pnpm, and from this
 * repository's git URL by npm, each into an empty project, where a recipe of several files trains.
 * The long form alone has the second, which downloads everything that builds it once more, and Yarn.
 *
 * Without optional dependencies, which are large, and none of which is needed here.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { access, mkdir, mkdtemp, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { isLong, longOnly } from '../support/form.ts';
import { copyProject, linkPackages } from '../support/clean-copy.ts';
import { root, type Summary } from '../support/harness.ts';
import { allowSeconds } from '../support/watchdog.ts';
import { lockedVersions } from './locked-versions.ts';

const pnpm = ['--yes', '--package=pnpm@12.31.0', '--', 'pnpm'];
const yarn = ['--yes', '--package=@yarnpkg/cli-dist@4.18.1', '--', 'yarn'];
/** The oldest TypeScript that the manual names. An alias escapes the pinned versions. */
const oldestTypeScript = 'oldest-typescript@npm:typescript@5.9.3';
const timeout = 840_000;
// One test builds, packs and installs, which takes more than five minutes on slow cores.
allowSeconds(timeout / 1000);
const train =
  `--workers ${isLong ? 2 : 1} --spawn --backend wasm --steps 4 --grid-every 0 --bind tcp://127.0.0.1:0 --metrics-port 0 --run-dir run`.split(
    ' ',
  );
let scratch = '';

/**
 * Environment without npm's settings: `npm run` passes this project's on to every npm below it, and
 * with `ignore-scripts` nothing would be built.
 */
const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.toLowerCase().startsWith('npm_')),
);

async function run(cwd: string, command: string, args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(command, [...args], {
    cwd,
    env: environment,
    timeout,
    maxBuffer: 2 ** 26,
  });
  return stdout.trim();
}

/** The first block of code in this language on a page of the manual. */
async function readBlock(page: string, language: string): Promise<string> {
  const text = await readFile(join(root, page), 'utf8');
  return text.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!;
}

/** Makes an empty project with a recipe whose functions are in a file of their own. */
async function makeProject(name: string): Promise<string> {
  const project = join(scratch, name);
  await mkdir(join(project, 'parts'), { recursive: true });
  const overrides = lockedVersions();
  await writeFile(
    join(project, 'package.json'),
    JSON.stringify({
      name: 'my-project',
      private: true,
      type: 'module',
      overrides,
    }),
  );
  // pnpm ends with an error unless the manual's settings name every package with an install script.
  const settings = await readBlock('docs/start/install.md', 'yaml');
  await writeFile(
    join(project, 'pnpm-workspace.yaml'),
    `${settings}overrides: ${JSON.stringify(overrides)}\n`,
  );
  const text = (await readFile(join(root, 'test/fixtures/typed-gan.ts'), 'utf8')).replace(
    '@lockstep/coordinator',
    'lockstep',
  );
  const [head, recipe] = text.split('export default ');
  const parts = head!
    .replace('defineRecipe, ', '')
    .replaceAll(/^const (softplus|stack|adam)/gm, 'export const $1');
  await writeFile(join(project, 'parts/model.ts'), parts);
  const imports =
    "import { defineRecipe, type Scalar } from 'lockstep';\nimport { adam, softplus, stack } from './parts/model.js';\n";
  await writeFile(join(project, 'recipe.ts'), `${imports}export default ${recipe}`);
  return project;
}

async function trained(project: string): Promise<Summary['weightsSha256']> {
  await run(project, 'npx', ['--yes=false', 'coordinator', ...train, '--recipe', './recipe.ts']);
  return (JSON.parse(await readFile(join(project, 'run/summary.json'), 'utf8')) as Summary)
    .weightsSha256;
}

before(async () => {
  scratch = await realpath(await mkdtemp(join(tmpdir(), 'lockstep-one-')));
});
after(() => rm(scratch, { recursive: true, force: true }));

const skip = process.platform === 'win32' && 'needs symbolic links';

describe('Lockstep as one package', { concurrency: false, timeout: 15 * 60_000, skip }, () => {
  let weights: Summary['weightsSha256'];
  let tarball: string;

  test('pnpm installs the packed tarball, which trains a two-file recipe', async () => {
    const copy = join(scratch, 'lockstep');
    const project = await makeProject('pnpm');
    await copyProject(copy);
    await linkPackages(copy);
    // The manual's command, under the setting that it advises. It leaves the tarball here.
    await writeFile(join(project, '.npmrc'), 'ignore-scripts=true\n');
    const manual = await readFile(join(root, 'docs/start/install.md'), 'utf8');
    const flags = /\$\(npm pack (.*) \/path\/to\/lockstep\)/.exec(manual)![1]!.split(' ');
    tarball = await run(project, 'npm', ['pack', ...flags, copy]);
    await rm(join(project, '.npmrc'));
    await run(project, 'npx', [
      ...pnpm,
      'add',
      '--prefer-offline',
      '--no-optional',
      `./${tarball}`,
      oldestTypeScript,
    ]);
    for (const name of ['coordinator', 'worker', 'lockstep-native'])
      await access(join(project, 'node_modules/.bin', name));
    weights = await trained(project);
    const program =
      "import { train } from 'lockstep'; console.log((await train({ resume: true, runDir: 'run' }).result).steps);";
    assert.equal(
      await run(project, process.execPath, ['--input-type=module', '--eval', program]),
      '4',
    );

    // An exported page has copies of the recipe's files, and finds them.
    await run(project, 'npx', [
      '--yes=false',
      'coordinator',
      'export',
      '--run-dir',
      'run',
      '--to',
      'page',
    ]);
    assert.match(
      await readFile(join(project, 'page/recipe.js'), 'utf8'),
      /from '\.\/1-recipe\.js'/,
    );
    await access(join(project, 'page/1-recipe.js'));

    // With --force, npm does not ask the registry, which refuses a version that is published.
    // packages.test.ts has the short form of this.
    if (isLong)
      await run(project, 'npm', [
        'publish',
        `./${tarball}`,
        '--dry-run',
        '--force',
        '--ignore-scripts',
      ]);
    const help = await run(project, 'npx', ['--yes=false', 'coordinator', '--help']);
    const page = /\((\S+data\.md)\)/.exec(help.replaceAll(/\n */g, ''))?.[1];
    await access(join(project, page!));
  });

  test('a tarball that is packed without scripts has no earlier build, and says so', async () => {
    const copy = join(scratch, 'lockstep');
    await run(copy, 'tar', ['-xzf', await run(copy, 'npm', ['pack', '--silent'])]);
    const packed = join(copy, 'package');
    const { bin } = JSON.parse(await readFile(join(packed, 'package.json'), 'utf8')) as {
      bin: Record<string, string>;
    };
    for (const program of Object.values(bin))
      await assert.rejects(run(packed, process.execPath, [program, '--help']), {
        stderr: /^Lockstep \S+ was packed without its build: .*--ignore-scripts=false.*\n$/,
      });
  });

  test("the manual's first recipe and Lockstep's declarations have no error in TypeScript 5.9", async () => {
    const project = join(scratch, 'pnpm');
    await writeFile(join(project, 'classes.ts'), await readBlock('docs/guides/own-model.md', 'ts'));
    // TensorFlow.js's declarations have errors of their own, and take most of the time to check.
    const program = `
      import ts from 'oldest-typescript';
      const options = { strict: true, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.NodeNext };
      const program = ts.createProgram(['classes.ts'], options);
      const files = program.getSourceFiles().filter(({ fileName }) => /@lockstep\\/|(^|\\/)classes\\.ts$/.test(fileName));
      const errors = files.flatMap((file) => program.getSemanticDiagnostics(file));
      console.log(files.length > 1, ts.formatDiagnostics(errors, ts.createCompilerHost(options)));`;
    assert.equal(
      await run(project, process.execPath, ['--input-type=module', '--eval', program]),
      'true',
    );
  });

  test(
    'a model.fit script trains beside its own copy of TensorFlow.js',
    { skip: longOnly },
    async () => {
      const project = join(scratch, 'pnpm');
      await run(project, 'npx', [
        ...pnpm,
        'add',
        '--prefer-offline',
        '--no-optional',
        '@tensorflow/tfjs@4.22.0',
      ]);
      const script = await readFile(join(root, 'test/fixtures/fit-script.cjs'), 'utf8');
      await writeFile(
        join(project, 'script.cjs'),
        script.replace('@lockstep/coordinator', 'lockstep'),
      );
      assert.match(
        await run(project, process.execPath, ['script.cjs', '{ "workers": 1 }']),
        /^hash \w{64}$/m,
      );
    },
  );

  test(
    "under Yarn Plug'n'Play, the error names a setting that works",
    { skip: longOnly },
    async () => {
      const project = await makeProject('yarn');
      const registry = await run(project, 'npm', ['config', 'get', 'registry']);
      const settings = (more: object): Promise<void> =>
        writeFile(
          join(project, '.yarnrc.yml'),
          JSON.stringify({
            npmRegistryServer: registry,
            globalFolder: join(scratch, 'yarn-global'),
            enableScripts: false,
            enableTelemetry: false,
            enableImmutableInstalls: false,
            ...more,
          }),
        );
      await settings({});
      await writeFile(join(project, 'yarn.lock'), '');
      await run(project, 'npx', [...yarn, 'add', `lockstep@${join(scratch, 'pnpm', tarball)}`]);
      for (const program of ['coordinator', 'worker', 'lockstep-native'])
        await assert.rejects(run(project, 'npx', [...yarn, program, '--help']), {
          stderr: /^Lockstep cannot run .*'nodeLinker: node-modules'.*$/m,
        });
      for (const script of ["import('lockstep')", "import('lockstep/node')"])
        await assert.rejects(run(project, 'npx', [...yarn, 'node', '--eval', script]), {
          stderr: /^Error: Lockstep cannot run .*nodeLinker/m,
        });
      await settings({ nodeLinker: 'node-modules' });
      await run(project, 'npx', [...yarn, 'install']);
      assert.deepEqual(await trained(project), weights);
    },
  );

  test(
    'npm installs a commit of the git repository, which gives the same weights',
    { skip: longOnly },
    async () => {
      const project = await makeProject('npm');
      const commit = await run(root, 'git', ['rev-parse', 'HEAD']);
      const flags = [
        '--allow-git=all',
        '--prefer-offline',
        '--no-audit',
        '--no-fund',
        '--omit=optional',
      ];
      await run(project, 'npm', ['install', ...flags, `git+file://${root}#${commit}`]);
      assert.deepEqual(await trained(project), weights);
    },
  );
});
