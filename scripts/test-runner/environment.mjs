// Decides what tests see of the machine. A variable reaches them only if it is listed here, they get
// a home and a temporary folder of their own, and they see no GPU.
import { randomUUID } from 'node:crypto';
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Names of variables, where `*` stands for any text. Windows ignores their case. */
const anyOf = (names) =>
  new RegExp(`^(${names.replaceAll('*', '.*').split(/\s+/).join('|')})$`, 'i');

/** What Node and the system need to start a program. */
const ofSystem = anyOf(`PATH NODE_OPTIONS NODE_PATH LD_LIBRARY_PATH DYLD_LIBRARY_PATH USER LOGNAME
  PATHEXT ComSpec SystemDrive SystemRoot windir ProgramFiles* PROCESSOR_* USERNAME WINE* PYENV_*`);

/** What a developer sets to steer the tests, or to say where their tools are installed. */
const ofDeveloper = anyOf(`UPDATE_GOLDEN VK_DRIVER_FILES VK_ICD_FILENAMES LOCKSTEP_WEBGPU_SOFTWARE
  LOCKSTEP_REQUIRE_* LOCKSTEP_LONG LOCKSTEP_FUZZ_SEED LOCKSTEP_WATCHDOG_SECONDS LOCKSTEP_OPERATION_CALLS
  LOCKSTEP_ALL_FAULTS LOCKSTEP_FAULT* LOCKSTEP_NEMESIS_* LOCKSTEP_SOAK_* LOCKSTEP_MAX_CPU_ISA
  LOCKSTEP_NATIVE_DIR LOCKSTEP_SYSTEMS LOCKSTEP_SLURM LOCKSTEP_PYTHON LOCKSTEP_CHROMIUM
  LOCKSTEP_CONTAINER_STORE LOCKSTEP_CHECKED_CLONE`);

/** What leads to the registries of npm and PyPI, and to the hub of models. */
const ofRegistries = anyOf(`*_proxy NODE_EXTRA_CA_CERTS SSL_CERT_* CURL_CA_BUNDLE REQUESTS_CA_BUNDLE
  npm_config_*registry npm_config_*config npm_config_cafile PIP_* HF_ENDPOINT HF_HUB_*_TIMEOUT HF_HUB_DISABLE_XET`);

/** The path of a socket has at most 103 bytes on macOS, and tests need 40 below their temporary folder. */
const longestTemporaryFolder = 63;

const select = (environment, pattern) =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => pattern.test(name)));

/** Whether tests can have sockets below `parent`, and run the programs that they write there. */
function suitsTests(parent) {
  if (Buffer.byteLength(join(parent, 'ls-XXXXXX')) > longestTemporaryFolder) return false;
  const program = join(parent, `ls-${randomUUID()}`);
  try {
    writeFileSync(program, '', { mode: 0o700 });
    // This fails on a file system that is mounted with noexec.
    accessSync(program, constants.X_OK);
    return true;
  } catch {
    return false;
  } finally {
    if (existsSync(program)) rmSync(program);
  }
}

/**
 * Makes the temporary folder of a run of the tests, or exits. The caller removes it. `root`: the
 * clone, whose file system allows programs.
 */
export function makeTemporaryFolder(root) {
  const parents = [...new Set([tmpdir(), '/tmp', '/var/tmp', homedir(), dirname(root)])];
  // Windows has neither sockets with a path nor noexec.
  const parent = process.platform === 'win32' ? tmpdir() : parents.find(suitsTests);
  if (parent === undefined) {
    console.error(
      `Tests cannot use ${parents.join(', ')}. Set TMPDIR to a writable folder with a short path, on a file system without noexec.`,
    );
    process.exit(1);
  }
  const folder = mkdtempSync(join(parent, 'ls-'));
  // As /tmp itself: some tests of root start programs as another user.
  chmodSync(folder, 0o1777);
  mkdirSync(join(folder, 'home'), { mode: 0o700 });
  return folder;
}

/** Returns the environment of every test, given the user's and the result of `makeTemporaryFolder`. */
export function isolate(environment, folder) {
  const home = join(folder, 'home');
  return {
    // Vulkan finds no driver, unless the developer names one.
    ...(!environment.VK_ICD_FILENAMES && { VK_DRIVER_FILES: join(folder, 'no-driver.json') }),
    ...select(environment, ofSystem),
    ...select(environment, ofDeveloper),
    HOME: home,
    USERPROFILE: home,
    APPDATA: home,
    LOCALAPPDATA: home,
    TMPDIR: folder,
    TEMP: folder,
    TMP: folder,
    // A test that plays GPUs shows them again.
    CUDA_VISIBLE_DEVICES: '-1',
    // Without keys, Amazon's client would ask the cloud's metadata service for those of the machine.
    AWS_EC2_METADATA_DISABLED: 'true',
    // As under `npm test`: the commands in advice depend on it (packages/shared/src/program/command-for.ts).
    npm_execpath: 'npm',
  };
}

/**
 * Returns what the slow suites get besides, since some install packages: the user's way to the
 * registries. `cache` is the project's own, and outlasts the run.
 */
export function reachRegistries(environment, cache) {
  const pipConfig = ['.config/pip/pip.conf', '.pip/pip.conf']
    .map((name) => join(homedir(), name))
    .find((path) => existsSync(path));
  return {
    npm_config_userconfig: join(homedir(), '.npmrc'),
    ...(pipConfig !== undefined && { PIP_CONFIG_FILE: pipConfig }),
    ...select(environment, ofRegistries),
    npm_config_cache: join(cache, 'npm'),
    PIP_CACHE_DIR: join(cache, 'pip'),
  };
}
