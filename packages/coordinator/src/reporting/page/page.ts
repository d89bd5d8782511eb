/** The live page: draws the runs from the stream of events. */
import { createCharts } from './charts.ts';
import { createImages } from './images.ts';
import { type Run, takeMessage } from './runs.ts';
import { followStream, type Outage } from './stream.ts';
import { createStallWatch, drawSummary } from './summary.ts';

const runs: (Run | undefined)[] = [];
const charts = createCharts();
const images = createImages();
const watchForStalls = createStallWatch();
let outage: Outage | undefined;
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
    drawSummary(known, outage);
    if (known.length === 0) return;
    images.draw(known);
    charts.draw(known);
  });
}

followStream({
  take(message) {
    takeMessage(runs, message);
    draw();
    // A hidden page draws nothing, and the coordinator may be gone when it is shown: so images
    // are fetched here.
    return images.fetch(knownRuns());
  },
  report(now) {
    if (now?.why !== outage?.why || now?.word !== outage?.word) draw();
    outage = now;
    watchForStalls(knownRuns(), outage === undefined);
  },
});
