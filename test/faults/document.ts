/**
 * test/faults/README.md, made from the table of faults and from what its tests came to. Responsible
 * for the text, and for reading outcomes out of it again; not for the file.
 */
import { type Fault, notSurvived } from './table.ts';

/**
 * What the tests of each fault came to, by its number: `survived`, or what was skipped or failed.
 */
export type Outcomes = ReadonlyMap<number, string>;

const introduction = `# Fault tolerance

<!-- Made from test/faults/table.ts by \`npm run test:faults -- --write\`, which runs every test it names. Do not edit. -->

What can go wrong with a run, and what happens then. "Survived": its tests, with real or simulated processes, end with the weights and losses of an undisturbed
run, or with the sentence and exit code that are described. Rows 1 to 45 describe a star, and the others what differs for [replicas](../../docs/reference/topologies.md). See also [what a run does not survive](#what-a-run-does-not-survive).

To try it on a run of your own that trains with \`--spawn\`:

    coordinator chaos --run-dir runs/NAME --duration 300 --verify

This kills, stops and delays the run's local workers, and reports how it continued. When the run has ended, it trains again undisturbed, and the
weights are compared. No other process is touched, and stopped workers continue in the end, after Ctrl-C too.

`;

const commands = `## The tests

The table names files below \`test/\` or \`packages/\`, without \`.test.ts\`; [table.ts](table.ts) names the tests in them.

    npm run test:faults                                           # all faults that need real processes
    npm run test:faults -- --network mesh,keys,slow               # the same in a mesh, encrypted, over links of 1 Gbit/s and 20 ms
    npm run test:faults -- --nemesis 30m --carrier shm --seed 7   # random faults for half an hour; the same seed gives the same ones
`;

/** Writes the whole of test/faults/README.md. */
export function documentFaults(faults: readonly Fault[], outcomes: Outcomes): string {
  const rows = faults.map((each) => {
    const cells = [
      each.id,
      each.fault,
      each.expected,
      shownBy(each),
      outcomes.get(each.id) ?? 'not run',
    ];
    return `| ${cells.map((cell) => String(cell).replaceAll('|', '\\|')).join(' | ')} |`;
  });
  const table = [
    '| | fault | what happens | tests | outcome |',
    '|---:|---|---|---|---|',
    ...rows,
  ].join('\n');
  const limits = `\n\n## What a run does not survive\n\n${notSurvived.map((sentence) => `- ${sentence}\n`).join('')}\n${commands}`;
  return `${introduction}${table}${limits}`;
}

/**
 * Files of the tests that show a fault, below `test/` or `packages/`; `table.ts` has the names of
 * the tests in them.
 */
function shownBy({ scenarios = {}, tests = [], untested }: Fault): string {
  const played = Object.keys(scenarios).length === 0 ? [] : ['faults/faults'];
  const files = new Set([
    ...played,
    ...tests.map(({ file }) => file.replace(/^(test|packages)\//, '').replace(/\.test\.ts$/, '')),
  ]);
  return [[...files].join(', '), ...(untested === undefined ? [] : [`Not tested: ${untested}`])]
    .filter((part) => part !== '')
    .join('<br>');
}

/** Reads the outcomes from a text that `documentFaults` wrote. */
export function outcomesIn(text: string): Outcomes {
  return new Map(
    [...text.matchAll(/^\| (\d+) \|.* \| ([^|]+) \|$/gm)].map(([, id, outcome]) => [
      Number(id),
      outcome!,
    ]),
  );
}
