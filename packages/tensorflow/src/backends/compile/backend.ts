/** Backends on tfjs-node. A compiled phase is one graph with its loss and gradients, run by one call instead of some two hundred. */
import type { Precision, Tf } from '@lockstep/shared';
import type { Backend, CopiedBytes, PhaseFunction } from '../backend.ts';
import { widenedLate } from '../frozen.ts';
import { compileRecorded } from '../recording/compile.ts';
import { withBfloat16 } from './bfloat16.ts';
import { openDeviceSession } from './device-session.ts';
import { openSession } from './session.ts';
import { nodeBackendOf } from './tfjs-node.ts';
import { graphOf, recordableOps } from './trace.ts';
import { requireXla, setXlaFlags, withXla } from './xla.ts';

export interface TfjsNodeOptions {
  readonly xlaFlags?: readonly string[];
  /** Lets the GPU compute products in TF32, or not. Absent on a CPU. */
  readonly allowTf32?: (isAllowed: boolean) => void;
  readonly hasOwnMemory?: boolean;
}

export function tfjsNodeBackend(
  name: string,
  device: string,
  tf: Tf,
  { xlaFlags = [], allowTf32, hasOwnMemory = false }: TfjsNodeOptions = {},
): Backend {
  const copied = hasOwnMemory ? { toDevice: 0, fromDevice: 0 } : undefined;
  const computing = (precision: Precision, xla: boolean): Backend => {
    const bfloat16 = precision === 'bf16';
    const mode = [...(xla ? ['xla'] : []), ...(bfloat16 ? ['bf16'] : [])].join(' ');
    return {
      name,
      device,
      tf,
      copied,
      ...(mode === '' ? {} : { mode }),
      compile: (eager) => compilePhase(tf, eager, { xla, bfloat16, copied }),
      withXla() {
        requireXla(tf);
        setXlaFlags(xlaFlags);
        return computing(precision, true);
      },
      withPrecision(wanted) {
        allowTf32?.(wanted !== 'float32');
        return computing(wanted, xla);
      },
    };
  };
  return computing('float32', false);
}

export interface CompileOptions {
  readonly xla?: boolean;
  readonly bfloat16?: boolean;
  /** Counts the bytes that are copied to and from a device with memory of its own. Weights then stay there while they do not change. */
  readonly copied?: CopiedBytes | undefined;
}

/** Compiles a phase to one TensorFlow graph. Throws as `compileRecorded`, and 'recipe-invalid' for what TensorFlow cannot compile. */
export function compilePhase(tf: Tf, eager: PhaseFunction, { xla, bfloat16, copied }: CompileOptions = {}): PhaseFunction {
  const backend = nodeBackendOf(tf);
  return compileRecorded(tf, eager, {
    ...recordableOps(backend),
    open(recording, weightCount) {
      const traced = widenedLate(graphOf(recording));
      const rounded = bfloat16 === true ? withBfloat16(traced) : traced;
      const graph = xla === true ? withXla(rounded) : rounded;
      return copied === undefined ? openSession(backend, graph) : openDeviceSession(backend, graph, weightCount, copied);
    },
  });
}
