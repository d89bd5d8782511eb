import type { OpenRun } from '../../planning/start/open-run.ts';
import type { PlannedTraining } from '../../planning/plan-training.ts';
import type { Mirror } from '../../storage/mirror/mirror.ts';

/** The training that a callback watches. */
export interface Watched {
  readonly planned: PlannedTraining;
  readonly run: OpenRun;
  readonly mirror?: Mirror | undefined;
}
