/**
 * The live page: draws the runs from the stream of events, and connects again when the stream
 * breaks.
 */
import type { RunMessage } from '../live/messages.ts';
import { createCharts } from './charts.ts';
import { createImages } from './images.ts';
import { type Run, takeMessage } from './runs.ts';
import { createStallWatch, drawSummary } from './summary.ts';

const retryMs = { first: 500, most: 5_000 };
const stallCheckMs = 1_000;

const runs: (Run | undefined)[] = [];
const charts = createCharts();
const images = createImages();
const watchForStalls = createStallWatch();
let isConnected = false;
let waitMs = retryMs.first;
let isDrawing = false;

/** The runs to draw. Empty until every run has sent its first message. */
function knownRuns(): readonly Run[] {
  const known = runs.filter((run) => run !== undefined);
  return known.length < runs.length ? [] : known;
}

/** Draws the page again, at most once for each frame of the browser. */
function draw(): void {
  if (isDrawing) return;
  isDrawing = true;
  requestAnimationFrame(() => {
    isDrawing = false;
    const known = knownRuns();
    if (known.length === 0) return;
    drawSummary(known, isConnected);
    images.draw(known);
    charts.draw(known);
  });
}

// EventSource can connect again by itself, but browsers differ in when they stop trying.
function connect(): void {
  const source = new EventSource('events');
  let hasLeft = false;
  const leave = (): void => {
    if (hasLeft) return;
    hasLeft = true;
    source.close();
    isConnected = false;
    draw();
    setTimeout(connect, waitMs);
    waitMs = Math.min(waitMs * 2, retryMs.most);
  };
  source.addEventListener('message', ({ data }) => {
    isConnected = true;
    waitMs = retryMs.first;
    const message = JSON.parse(data as string) as RunMessage;
    takeMessage(runs, message);
    // A hidden page draws nothing, and the coordinator may be gone when it is shown: so images
    // are fetched here.
    const fetched = images.fetch(knownRuns());
    if (message.isLast === true) void fetched.then(leave);
    draw();
  });
  source.addEventListener('error', leave);
}

setInterval(() => watchForStalls(knownRuns(), isConnected), stallCheckMs);
connect();
