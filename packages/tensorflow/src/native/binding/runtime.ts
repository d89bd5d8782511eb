/** The TensorFlow of a process: its C interface, and its eager context. */
import { system } from '@lockstep/shared';
import { type CApi, openCApi, type Pointer } from './c-api.ts';
import { loadLibrary } from './load-library.ts';
import { createSignalGuard, type SignalGuard } from './signal-guard.ts';

export interface Runtime extends CApi {
  /** The TFE_Context in which all operations run. */
  readonly context: Pointer;
  /** TensorFlow's name of the GPU; undefined if it computes on the CPU. */
  readonly gpu: string | undefined;
  /** For every call that computes, or starts threads. */
  readonly guarded: SignalGuard;
}

/** Loads TensorFlow from its libraries (see `openCApi`). It reads its environment variables now. */
export function openRuntime(libraries: readonly string[]): Runtime {
  if (system.api === 'win32') passEnvironment();
  const api = openCApi(libraries);
  const { c, status, checked } = api;
  const guarded = createSignalGuard();
  const options = c.TFE_NewContextOptions();
  const context = checked(guarded(() => c.TFE_NewContext(options, status)));
  c.TFE_DeleteContextOptions(options);
  const devices = checked(c.TFE_ContextListDevices(context, status));
  const indices = Array.from({ length: c.TF_DeviceListCount(devices) }, (_, index) => index);
  const lastGpu = indices.findLast(
    (index) => c.TF_DeviceListType(devices, index, status) === 'GPU',
  );
  const gpu = lastGpu === undefined ? undefined : c.TF_DeviceListName(devices, lastGpu, status);
  c.TF_DeleteDeviceList(devices);
  return { ...api, context, gpu, guarded };
}

/**
 * On Windows, TensorFlow's `getenv` reads a copy of the environment that the C runtime made when it
 * was loaded, and that Node never changes.
 */
function passEnvironment(): void {
  const set = loadLibrary('ucrtbase.dll').func('int _wputenv_s(str16, str16)');
  // Names that begin with = are the current folders of drives. The runtime ends the process for
  // those.
  for (const [name, value] of Object.entries(process.env)) if (/^\w+$/.test(name)) set(name, value);
}
