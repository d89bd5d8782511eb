/** What the watches of losses and of scores have in common. Pure. */

export interface Collapse {
  /** The step after which it was noticed. */
  readonly step: number;
  /** Only checkpoints before this step are sound: 0 for a run that was never good. */
  readonly sinceStep: number;
  /** What has happened, as the end of a sentence. */
  readonly facts: string;
}

/** The collapses that one sign has shown. */
export interface SignState {
  /** The first collapse, also if the run has recovered. */
  first?: Collapse | undefined;
  /** The collapse that lasts until now. */
  present?: Collapse | undefined;
}

/** Records that a run is collapsed after `step`, or with undefined `facts` that it is healthy. */
export function noteCollapse(
  state: SignState,
  step: number,
  facts: string | undefined,
  since = step,
): void {
  const sinceStep = Math.min(since, state.present?.sinceStep ?? since);
  state.present = facts === undefined ? undefined : { step, facts, sinceStep };
  state.first ??= state.present;
}

export const rounded = (value: number): number => Number(value.toPrecision(3));
