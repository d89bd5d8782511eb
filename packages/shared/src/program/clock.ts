/** A monotonic clock with timers. The simulator has one of its own. */
export interface Clock {
  /** Milliseconds since any fixed moment. Never goes back. */
  nowMs(): number;
  /**
   * Runs `callback` once, after `delayMs` or a little later; with 0, after the events that have
   * arrived are handled.
   */
  after(delayMs: number, callback: () => void): Timer;
}

export interface Timer {
  /** Has no effect after the callback has run. */
  cancel(): void;
  /** Lets the process end before the timer is due. */
  unref?(): void;
}

/** Node runs a timeout of more than this, 24.8 days, at once. */
const longestTimeoutMs = 2 ** 31 - 1;

export const systemClock: Clock = {
  nowMs: () => performance.now(),
  after(delayMs, callback) {
    if (delayMs <= 0) {
      const turn = setImmediate(callback);
      return { cancel: () => clearImmediate(turn) };
    }
    let timer: NodeJS.Timeout;
    let isReferenced = true;
    const wait = (leftMs: number): void => {
      const next = leftMs > longestTimeoutMs ? () => wait(leftMs - longestTimeoutMs) : callback;
      timer = setTimeout(next, Math.min(leftMs, longestTimeoutMs));
      if (!isReferenced) timer.unref();
    };
    wait(delayMs);
    return {
      cancel: () => clearTimeout(timer),
      unref() {
        isReferenced = false;
        timer.unref();
      },
    };
  },
};

/** As `systemClock`, but a timer does not keep the process alive. */
export const backgroundClock: Clock = {
  ...systemClock,
  after(delayMs, callback) {
    const timer = systemClock.after(delayMs, callback);
    timer.unref?.();
    return timer;
  },
};
