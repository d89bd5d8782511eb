/** The one stream of a session's events, from the runtime and the recorder to all callbacks. */
import type { Callback } from './callback.ts';
import type { RecordEvent, RunEvent } from './run-events.ts';

export class EventStream {
  private readonly callbacks: Callback[] = [];
  private readonly listeners: ((event: RunEvent) => void)[] = [];

  /** Adds callbacks. Each event reaches them in the order in which they were added. */
  subscribe(callbacks: readonly Callback[]): void {
    this.callbacks.push(...callbacks);
    this.listeners.push(...callbacks.flatMap(({ onEvent }) => onEvent ?? []));
  }

  /** An event that a callback emits reaches all callbacks before the event that caused it goes on. */
  readonly emit = (event: RunEvent): void => {
    for (const listener of this.listeners) listener(event);
  };

  /** Emits an entry of events.jsonl. */
  readonly record: RecordEvent = (entry) => this.emit({ do: 'record-session', entry });

  /** Closes the callbacks one after the other: a later one still gets what an earlier one emits. */
  async close(): Promise<void> {
    for (const callback of this.callbacks.splice(0)) await callback.onClose?.();
  }
}
