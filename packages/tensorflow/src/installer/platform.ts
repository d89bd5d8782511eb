/** Refuses a machine on which no pinned TensorFlow would load, before anything is downloaded. */
import { loadKoffi, system, systemTarget } from '@lockstep/shared';
import type { NativeKind } from '../native/store/installation.ts';
import { Failure } from './failure.ts';
import { type Pin, pins } from './pins.ts';

/** The glibc that the wheels were linked against: their tag is manylinux_2_27. */
const oldestGlibc = [2, 27] as const;
/**
 * The libraries that TensorFlow's DLL imports from Microsoft's Visual C++ runtime, which Windows
 * does not come with.
 */
const visualCppRuntime = [
  'vcruntime140.dll',
  'vcruntime140_1.dll',
  'msvcp140.dll',
  'msvcp140_1.dll',
];
const instead = 'use --backend wasm, which needs no native library';

export function pinFor(kind: NativeKind): Pin {
  const pin = pins[kind][systemTarget];
  if (pin === undefined) throw new Failure(whyNoPin(kind));
  checkKoffi();
  if (system.isLinux) checkGlibc();
  if (system.api === 'win32') checkVisualCppRuntime();
  return pin;
}

/**
 * Throws unless koffi loads: TensorFlow is called through it, and its binaries are optional
 * dependencies.
 */
export function checkKoffi(): void {
  if (loadKoffi() !== undefined) return;
  throw new Failure(
    `koffi, which calls TensorFlow, has no binary for ${systemTarget} here; install Lockstep's packages without --omit=optional.`,
  );
}

function whyNoPin(kind: NativeKind): string {
  const here = `${system.name} on ${process.arch}`;
  if (kind === 'cuda') {
    const others = system.api === 'win32' ? 'run Lockstep in WSL 2, or use' : 'use';
    return `TensorFlow with CUDA exists only for Linux on x64, and this is ${here}; ${others} --backend webgpu for the GPU.`;
  }
  const rosetta =
    systemTarget === 'darwin-x64'
      ? "if this Mac has Apple's processor, install Node for arm64, and else "
      : '';
  return `TensorFlow has no library for ${here}; ${rosetta}${instead}.`;
}

function checkGlibc(): void {
  // Or the report looks up names, for seconds.
  Object.assign(process.report, { excludeNetwork: true });
  const glibc = (process.report.getReport() as { header: { glibcVersionRuntime?: string } }).header
    .glibcVersionRuntime;
  if (glibc === undefined)
    throw new Failure(
      `TensorFlow's wheels need glibc and this system has another C library (musl?); ${instead}.`,
    );
  const [major = 0, minor = 0] = glibc.split('.').map(Number);
  if (major < oldestGlibc[0] || (major === oldestGlibc[0] && minor < oldestGlibc[1]))
    throw new Failure(
      `TensorFlow's wheels need glibc ${oldestGlibc.join('.')} or newer and this system has ${glibc}; ${instead}.`,
    );
}

function checkVisualCppRuntime(): void {
  for (const name of visualCppRuntime) {
    try {
      loadKoffi()!.load(name);
    } catch (cause) {
      const cure =
        'install https://aka.ms/vs/17/release/vc_redist.x64.exe, and run the command again';
      throw new Failure(
        `TensorFlow needs Microsoft's Visual C++ runtime, and this system lacks its ${name}; ${cure}.`,
        { cause },
      );
    }
  }
}
