/** The program around a session: the `coordinator` command, or a user's script. Types only. */
import type { ListenOptions, Logger, ServerTransport } from '@lockstep/shared';
import type { PlanningProgram } from '../planning/plan-training.ts';
import type { Callback } from '../reporting/callback.ts';
import type { Console } from '../reporting/console.ts';
import type { EarlyHealth } from '../reporting/http/early-health.ts';
import type { startHttpServer } from '../reporting/http/server.ts';
import type { LogFile } from '../reporting/log-file.ts';
import type { TrainingStep } from '../reporting/training-steps.ts';
import type { listenForWorkers } from './listen-for-workers.ts';

export interface Program {
  readonly log: Logger;
  /** Absent only if the job has no files. */
  readonly startProgress?: Console['startProgress'];
  /** Holds the HTTP port until the run is ready to serve it. */
  readonly earlyHealth?: EarlyHealth | undefined;
  /**
   * Given for a pool in the background, which does not keep the process alive: the program does,
   * while it needs the pool. Messages are read when this resolves.
   */
  readonly whenNeeded?: ListenOptions['whenNeeded'];
  /** Called when the last local worker has ended for good, and so the session will. */
  readonly onWorkersLost?: () => void;
  /** Replace, in the simulator, what opens the workers' port and the HTTP port. */
  readonly listenForWorkers?: (
    ...given: Parameters<typeof listenForWorkers>
  ) => Promise<ServerTransport>;
  readonly startHttpServer?: typeof startHttpServer;
}

export interface TrainingProgram extends Program, PlanningProgram {
  readonly startProgress: Console['startProgress'];
  readonly logFile: LogFile;
  /** Whether coordinator and workers start and end together, as in a job of Slurm. */
  readonly isOneJob?: boolean;
  readonly onStep?: ((step: TrainingStep) => void) | undefined;
  /** The program's own callbacks, which follow those of the options. */
  readonly callbacks?: readonly Callback[];
}
