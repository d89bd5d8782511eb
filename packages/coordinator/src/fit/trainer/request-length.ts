/** The script's model is at most about this far behind its training, unless it is large. */
const typicalMs = 2000;
/** Training goes on at least this many times as long as it takes to bring the model back. */
const trainingPerReturn = 50;
const growth = 8;

/**
 * Decides how many steps to request from the pool at a time. The script's model gets its weights
 * only after each request, and a timer or a handler of Ctrl-C may read them at any time. No result
 * depends on the length.
 */
export class RequestLength {
  steps = growth;

  /** Records how long a request's steps took, and how long the model took to come back. */
  note(steps: number, trainingMs: number, returnMs: number): void {
    const fitting = (steps * Math.max(typicalMs, trainingPerReturn * returnMs)) / trainingMs;
    this.steps = Math.max(1, Math.min(Math.max(growth * steps, this.steps), Math.floor(fitting)));
  }
}
