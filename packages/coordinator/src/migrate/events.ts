/** What earlier releases have left among a run's events and previews. */
import type { Stored } from './settings.ts';

/** 0.1.0 called the term of a coordinator `epoch`. */
export function migrateEvent(event: Stored): Stored {
  const { epoch, ...others } = event;
  return event['event'] === 'coordinator-started' ? { term: epoch, ...others } : event;
}

/** A rollback that only events.jsonl records, by the step to which the run went back. */
export interface LoggedRollback {
  readonly step: number;
  readonly term: number;
}

/**
 * The rollbacks of 0.13.0 among the events `went-back`, the first one first. Later events name
 * their record in config.json.
 */
export function rollbacksAmong(events: readonly Stored[]): LoggedRollback[] {
  return events
    .filter((event) => event['rollback'] === undefined)
    .map(({ step, term = 0 }) => ({ step: Number(step), term: Number(term) }))
    .toSorted((one, other) => one.term - other.term);
}

/** The folder in which runs of 0.1.0 have their grids, beside the sets of `coordinator sample`. */
export const formerGridFolder = 'samples';
