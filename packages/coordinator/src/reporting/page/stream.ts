/**
 * The stream of events from the coordinator, which is opened again when it breaks. A browser has
 * only six connections to a server, so its tabs share one stream: the one that was opened last,
 * since it has begun with everything.
 */
import type { RunMessage } from '../live/messages.ts';

/** Why the page does not know how its runs stand now. */
export interface Outage {
  readonly word: string;
  readonly why: string;
}

interface Listener {
  /** Takes a message. After the last one, the stream stays open until the promise resolves. */
  readonly take: (message: RunMessage) => Promise<void>;
  /** Is called about once a second while the coordinator answers, and when it ceases to. */
  readonly report: (outage?: Outage) => void;
}

/** What a tab tells the others of its stream: an event, or without one that it has ended. */
interface Relayed {
  readonly openedMs: number;
  readonly event?: string;
}

/** Short, since a resumed run may end within seconds. */
const retryMs = 500;
/** The coordinator sends something every second. */
const silentMs = 5_000;
const outdated = 'What is shown is from before.';
const lost: Outage = { word: 'Connection lost, retrying.', why: outdated };
const silent: Outage = { word: 'No answer from the coordinator.', why: outdated };

export function followStream({ take, report }: Listener): void {
  const tabs = new BroadcastChannel(location.pathname);
  const relay = tabs.postMessage.bind(tabs) as (relayed: Relayed) => void;
  /** When the stream that this tab follows was opened. The fraction tells tabs apart. */
  let followedMs = 0;
  /** Undefined while this tab has no stream of its own. */
  let own: AbortController | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;

  /** Calls `act` unless something else happens first. */
  function after(durationMs: number, act: () => void): void {
    clearTimeout(timer);
    timer = setTimeout(act, durationMs);
  }
  const expectEvent = (): void =>
    after(silentMs, () => (own === undefined ? void connect() : report(silent)));
  function hear(event: string): void {
    const stream = own;
    if (event.startsWith('data: ')) {
      const message = JSON.parse(event.slice('data: '.length)) as RunMessage;
      const taken = take(message);
      if (message.isLast === true) void taken.then(() => stream?.abort());
    }
    report();
    expectEvent();
  }
  async function connect(): Promise<void> {
    const stream = new AbortController();
    const openedMs = Date.now() + crypto.getRandomValues(new Uint16Array(1))[0]! / 2 ** 16;
    own = stream;
    followedMs = openedMs;
    expectEvent();
    const outage = await readEvents(stream.signal, (event) => {
      relay({ openedMs, event });
      hear(event);
    });
    if (own !== stream) return;
    own = undefined;
    relay({ openedMs });
    report(outage);
    after(retryMs, () => void connect());
  }
  tabs.addEventListener('message', ({ data: { openedMs, event } }: MessageEvent<Relayed>) => {
    if (event === undefined) {
      if (openedMs === followedMs) void connect();
    } else if (openedMs >= followedMs) {
      own?.abort();
      own = undefined;
      followedMs = openedMs;
      hear(event);
    }
  });
  addEventListener('pagehide', () => {
    if (own !== undefined) relay({ openedMs: followedMs });
  });
  void connect();
}

/**
 * Calls `hear` with the text of each event, and resolves with why the stream has ended. EventSource
 * would tell neither of comments nor of the reason for a refusal.
 */
async function readEvents(signal: AbortSignal, hear: (event: string) => void): Promise<Outage> {
  try {
    const answer = await fetch('events', { signal, cache: 'no-store' });
    // A proxy's refusal is a page of HTML.
    if (!answer.ok)
      return answer.headers.get('content-type')?.startsWith('text/plain') === true
        ? { word: 'Refused:', why: await answer.text() }
        : lost;
    const reader = answer.body!.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      signal.throwIfAborted();
      const events = (rest + part.value).split('\n\n');
      rest = events.pop()!;
      events.forEach(hear);
    }
  } catch {
    // The coordinator is gone, or this tab has closed the stream.
  }
  return lost;
}
