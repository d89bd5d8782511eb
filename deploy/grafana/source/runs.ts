/**
 * PromQL about runs as a whole, for both dashboards. `run` selects their series. Ended runs count
 * while they are in the time range.
 */

/**
 * A rank for each run: those that have not ended come before all others, and then the one whose
 * coordinator started last.
 */
export function ranks(run: string): string {
  const started = `max by (run_id) (max_over_time(process_start_time_seconds{${run}, role="coordinator"}[$__range]))`;
  return `(2 * ${started} and on (run_id) lockstep_run_stage{${run}, stage!="ended"}) or ${started}`;
}

/** A series for each run that has ended in one of these ways, such as `completed|stopped`. */
export function endedAs(run: string, outcomes: string): string {
  return `last_over_time(lockstep_run_outcome{${run}, outcome=~"${outcomes}"}[$__range]) == 1`;
}

/** Alerts that fire; 0 only if a run answers, since otherwise nothing is known. */
export function firingAlerts(run: string): string {
  return `count(ALERTS{${run}, alertstate="firing"}) or 0 * count(lockstep_run_info{${run}})`;
}
