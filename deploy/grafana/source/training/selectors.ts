/** Which series the panels of one run read. */

/**
 * Until there is a run, the variable is empty, which alone would match the series of other
 * programs.
 */
export const run = 'job=~"$job", run_id=~"$shown_run", run_id!=""';
export const worker = `${run}, worker=~"$worker"`;
/** Processes: the coordinator, which has no label `worker`, and the workers that were chosen. */
export const process = `${run}, worker=~"$worker|"`;
export const coordinator = `${run}, role="coordinator"`;
