// Reporter for node:test: after all files, the seconds of each suite and of the slowest processes.
import { relative, resolve, sep } from 'node:path';

const slowestFiles = 25;
/** scripts/test.mjs puts each bundle at RANK/SUITE/PATH in this folder. */
const own = process.env.LOCKSTEP_TESTS;

export default async function* (events) {
  const files = [];
  for await (const { type, data } of events) {
    // A test with the name of its file stands for the whole file, from the start of its process to
    // its end.
    if (type !== 'test:complete' || data.file === undefined || resolve(data.name) !== data.file)
      continue;
    const [, suite, ...path] = relative(own, data.file).split(sep);
    files.push({
      suite,
      name: `${path.join('/')} (${suite})`,
      seconds: data.details.duration_ms / 1000,
    });
  }
  // Files run side by side, so their times are scaled to add up to the duration of the run.
  const scale = process.uptime() / total(files);
  const suites = [...new Set(files.map(({ suite }) => suite))].map((name) => ({
    name,
    seconds: scale * total(files.filter(({ suite }) => suite === name)),
  }));
  yield `\nTime by suite:\n${table(suites)}Slowest files:\n${table(files, slowestFiles)}`;
}

function total(rows) {
  return rows.reduce((sum, { seconds }) => sum + seconds, 0);
}

function table(rows, longest = rows.length) {
  const slowestFirst = rows.toSorted((a, b) => b.seconds - a.seconds).slice(0, longest);
  return slowestFirst
    .map(({ name, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${name}\n`)
    .join('');
}
