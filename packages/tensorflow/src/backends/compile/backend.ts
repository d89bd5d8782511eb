/** Backends on tfjs-node. A compiled phase is one graph with its loss and gradients, run by one call instead of some two hundred. */
import type { Precision, Tf } from '@lockstep/shared';
import type { NativeAccelerator } from '../accelerator/accelerator.ts';
import type { Backend, PhaseFunction } from '../backend.ts';
import { widenedLate } from '../frozen.ts';
import { compileRecorded } from '../recording/compile.ts';
import { withBfloat16 } from './bfloat16.ts';
import { openSession } from './session.ts';
import { nodeBackendOf } from './tfjs-node.ts';
import { graphOf, recordableOps } from './trace.ts';
import { requireXla, addXlaFlags, withXla } from './xla.ts';

export interface TfjsNodeOptions {
  readonly xlaFlags?: readonly string[];
  /** Lets the GPU compute products in TF32, or not. Absent on a CPU. */
  readonly allowTf32?: (isAllowed: boolean) => void;
  readonly accelerator?: NativeAccelerator | undefined;
}

export function tfjsNodeBackend(
  name: string,
  device: string,
  tf: Tf,
  { xlaFlags = [], allowTf32, accelerator }: TfjsNodeOptions = {},
): Backend {
  const computing = (precision: Precision, xla: boolean): Backend => {
    const bfloat16 = precision === 'bf16';
    const mode = [...(xla ? ['xla'] : []), ...(bfloat16 ? ['bf16'] : [])].join(' ');
    return {
      name,
      device,
      tf,
      accelerator,
      copied: accelerator?.copied,
      ...(mode === '' ? {} : { mode }),
      compile: (eager) => compilePhase(tf, eager, { xla, bfloat16, accelerator }),
      withXla() {
        requireXla(tf);
        addXlaFlags(xlaFlags);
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
  /** The device that keeps inputs and results in its memory. Without one, they are the host's. */
  readonly accelerator?: NativeAccelerator | undefined;
}

/** Compiles a phase to one TensorFlow graph. Throws as `compileRecorded`, and 'recipe-invalid' for what TensorFlow cannot compile. */
export function compilePhase(tf: Tf, eager: PhaseFunction, { xla, bfloat16, accelerator }: CompileOptions = {}): PhaseFunction {
  const backend = nodeBackendOf(tf);
  return compileRecorded(tf, eager, {
    ...recordableOps(backend),
    open(recording) {
      const traced = widenedLate(graphOf(recording));
      const rounded = bfloat16 === true ? withBfloat16(traced) : traced;
      const graph = xla === true ? withXla(rounded) : rounded;
      return accelerator?.openPhase(graph) ?? openSession(backend, graph);
    },
  });
}
