/** What a session knows of the script that drives its run through a `WorkerPool`, as `fit` does. */
import type { Field } from '@lockstep/data';
import { sha256 } from '@lockstep/shared';
import type { HeldOut } from '../training/data/held-out.ts';
import type { OpenData } from '../training/data/open-data.ts';
import type { Driver } from '../training/driver.ts';

export interface ScriptRun {
  readonly driver: Driver;
  /** The fields of the script's samples, and how many an epoch has, for progress reports. */
  readonly fields: readonly Field[];
  readonly samples: number;
  /** The number of the run's first round, which keys its noise. Its steps are counted from 0. */
  readonly firstRound: number;
  /** The step at which the script expects to stop, for progress reports only. */
  expectedSteps(): number;
  /**
   * Given for a run in the background, which does not keep the process alive: the script does,
   * while it needs the run. Resolves when it does, and only then are messages read.
   */
  readonly whenNeeded?: (() => Promise<void>) | undefined;
  /** Called when the last local worker has ended for good, and so the run will. */
  lostWorkers(): void;
  /** Called with the address of the live page, once it is served. */
  announce(link: string): void;
}

/** The training data of a script. Its samples come with each order, so only its fields are hashed. */
export function dataOfScript({ driver, fields, samples }: ScriptRun): OpenData {
  const hash = sha256(JSON.stringify(fields));
  return {
    source: 'the tensors of a script',
    count: samples,
    fields,
    sha256: hash,
    filesSha256: hash,
    flaw: () => undefined,
    batches: () => driver.batches,
    close: async () => {},
  };
}

/** The samples of a script's one evaluation. Each order says how many it has. */
export function heldOutOfScript({ driver }: ScriptRun): HeldOut {
  return { ...driver.heldOut, counts: [0], close: async () => {} };
}
