/**
 * Plays a fault plan, and compares the run's end with that of a run that nothing disturbed: weights
 * and losses.
 */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { TestContext } from 'node:test';
import {
  eventually,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { eventsNamed, type Outcome, stepsDone } from '../support/scenarios.ts';
import { assertNothingLeft, tracesOf } from '../support/processes.ts';
import { type Cluster, shape, startCluster } from './cluster.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { actions, placeOf, programOf, ruleOf } from './actions.ts';
import { traitsAsked } from './network.ts';
import type { Entry, Evidence, Moment, Scenario } from './plan.ts';
import { needsFaketime } from './tools.ts';

export const steps = 120;

let reference: Promise<Outcome> | undefined;
/** Weights and losses of a run that nothing disturbed, computed once per process. */
export function undisturbedFor(t: TestContext): Promise<Outcome> {
  reference ??= undisturbed(t, steps);
  return reference;
}

export async function undisturbed(t: TestContext, length: number): Promise<Outcome> {
  const alone = [
    '--workers',
    '1',
    '--spawn',
    '--backend',
    'jit',
    '--recipe',
    tinyRecipe,
    '--steps',
    String(length),
  ];
  const run = await startRun(t, { args: [...shape, ...alone], timeoutMs: 900_000 });
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

export async function play(t: TestContext, planned: Scenario): Promise<void> {
  const scenario = { ...planned, ...(traitsAsked.includes('mesh') ? planned.inMesh : {}) };
  const {
    workers = ['a', 'b'],
    carrier = 'inline',
    args = [],
    environment = {},
    messages = [],
    entries = [],
    shows = [],
  } = scenario;
  const { diskMegabytes, clock, late = [] } = scenario;
  if (clock !== undefined && needsFaketime !== undefined) return t.skip(needsFaketime);
  const target =
    diskMegabytes === undefined
      ? await temporaryDirectory(t)
      : await mountSmallDisk(t, diskMegabytes);
  if (target === undefined) return t.skip('needs to mount a tmpfs (root)');
  const expected = undisturbedFor(t);
  // Only a star sends WORK and RESULT in every round.
  const types = [...messages, ...entries.map(({ at }) => at ?? {})].map((each) =>
    'message' in each ? each.message : undefined,
  );
  const isOfStar = types.includes('work') || types.includes('result');
  if (isOfStar && traitsAsked.includes('mesh'))
    return t.skip('its fault is one of the messages of a star');
  const cluster = await startCluster(t, {
    steps,
    workers,
    carrier,
    args: ['--checkpoint-every', '20', ...args],
    place: target,
    clock,
  });
  const traces = await tracesOf(cluster.run, cluster.temporary);
  const rules = messages.map((each) => {
    const rule = ruleOf(each.message, each.do, each.nth, each.times);
    placeOf(cluster, each.of).frames.rules.push(rule);
    return rule;
  });
  // Listens for messages before any worker starts: they may pass at any time from then on.
  const moments = entries.map(({ at }) =>
    at !== undefined && 'message' in at ? passing(cluster, at) : undefined,
  );
  for (const each of cluster.places) {
    Object.assign(each.environment, environment[each.name]);
    if (!late.includes(each.name)) each.start();
  }
  for (const [index, entry] of entries.entries()) {
    const passed = moments[index] && within(cluster.run, JSON.stringify(entry.at), moments[index]);
    await (passed ?? moment(cluster, entry.at));
    await actions[entry.do](cluster, entry);
  }
  const { weightsSha256 } = await cluster.run.completed();
  assert.deepEqual(weightsSha256, (await expected).weightsSha256);
  assert.deepEqual(await cluster.run.losses(), (await expected).losses);
  for (const [index, { done, times }] of rules.entries())
    assert.ok(
      times === Infinity ? done > 0 : done === times,
      `message fault ${index} happened ${done} times`,
    );
  for (const evidence of shows)
    assert.ok(await isShown(cluster, evidence), `no evidence of ${describe(evidence)}`);
  await assertNothingLeft(traces);
}

/** Resolves once the `nth` message of this type has passed on a worker's link. */
function passing(
  cluster: Cluster,
  { message, nth, of }: Extract<Moment, { message: unknown }>,
): Promise<void> {
  return new Promise((resolve) => {
    const rule = ruleOf(message, 'drop', nth);
    placeOf(cluster, of).frames.rules.push({
      ...rule,
      mangle: (frames, send) => (send(frames), resolve()),
    });
  });
}

async function moment(cluster: Cluster, at: Entry['at']): Promise<void> {
  const { run } = cluster;
  if (at === undefined) return;
  if ('step' in at) return stepsDone(run, at.step);
  if ('event' in at) {
    const { event, times = 1 } = at;
    await eventually(
      run,
      `${times} times ${event}`,
      async () => (await eventsNamed(run, event)).length >= times,
    );
    return;
  }
  if ('says' in at) {
    const program = programOf(cluster, at.by);
    await eventually(program, String(at.says), () => at.says.test(program.output()));
  }
}

async function isShown(cluster: Cluster, evidence: Evidence): Promise<boolean> {
  if ('says' in evidence) return evidence.says.test(programOf(cluster, evidence.by).output());
  const events = await eventsNamed(cluster.run, evidence.event);
  return events.some((line) =>
    Object.entries(evidence.with ?? {}).every(([field, value]) =>
      isDeepStrictEqual(line[field], value),
    ),
  );
}

function describe(evidence: Evidence): string {
  return 'says' in evidence ? String(evidence.says) : JSON.stringify(evidence);
}
