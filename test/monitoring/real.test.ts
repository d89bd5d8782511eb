/**
 * The dashboards, the rules and the configuration on the real thing: a Prometheus that finds and
 * scrapes a run of four workers, to which it shows a token, and then a second run. Where Grafana's
 * library is installed, it says what a reader sees at each stage.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import {
  needsSignals,
  pauseVariable,
  type Program,
  type Run,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { isLong, longOnly } from '../support/form.ts';
import { recipeFile, stepsDone } from '../support/scenarios.ts';
import { noGrafana } from './grafana-data.ts';
import {
  lastMinutes,
  type Pod,
  type Prometheus,
  type Series,
  skipWithoutPrometheus,
  startOwnPrometheus,
  startPrometheus,
} from '../support/prometheus.ts';
import { createReader } from './reader.ts';
import { dashboards, drawn, rules, selectors, substituted } from './sources.ts';
import { intervalsOf, variablesOf } from './variables.ts';
import { evaluated, settings, unanswered } from './watched-run.ts';

interface Question {
  readonly where: string;
  readonly answer: (prometheus: Prometheus) => Promise<readonly unknown[]>;
}

const isThere = ({ points }: Series): boolean => points.some(([, value]) => !Number.isNaN(value));

/**
 * Everything that the dashboards ask Prometheus about one run, and what the alert rules read of it.
 * An alert is empty while all is well: its parts are asked.
 */
function questionsAbout(run: string): Question[] {
  const variables = {
    job: '.+',
    worker: '.+',
    phase: '.+',
    metric: '.+',
    evaluation_metric: '.+',
    run,
    shown_run: run,
    __range: '15m',
  };
  // Figures are asked over a time range too, since some have a value at one stage only.
  const ranged =
    (expr: string, interval?: string): Question['answer'] =>
    async (prometheus) =>
      (
        await prometheus.range(
          substituted(expr, { ...variables, ...intervalsOf(interval) }),
          lastMinutes(),
        )
      ).filter(isThere);
  const panels = drawn.flatMap(({ where, targets = [] }) =>
    targets.map(({ refId, expr, interval }) => ({
      where: `${where} ${refId}`,
      answer: ranged(expr, interval),
    })),
  );
  const shown = dashboards.flatMap(({ file, annotations }) =>
    (annotations.list ?? []).map(({ name, expr }) => ({
      where: `${file}: ${name}`,
      answer: ranged(expr),
    })),
  );
  const chosen = dashboards.flatMap((dashboard) =>
    (dashboard.templating.list ?? [])
      .filter(({ type }) => type === 'query')
      .map(({ name }) => ({
        where: `${dashboard.file}: variable ${name}`,
        answer: async (prometheus: Prometheus) =>
          (await variablesOf(dashboard, prometheus, lastMinutes(), { run })).options[name]!,
      })),
  );
  const ofRun = (metric: string, matchers = ''): Question['answer'] =>
    ranged(`${metric}{${matchers.replace(/^\{|\}$/g, '')}, run_id="$run"}`.replace('{,', '{'));
  const ruled = rules.flatMap(({ record, alert, expr }) =>
    record === undefined
      ? selectors(expr).map(({ metric, matchers }) => ({
          where: `${alert}: ${metric}`,
          answer: ofRun(metric, matchers),
        }))
      : [{ where: record, answer: ofRun(record) }],
  );
  return [...panels, ...shown, ...chosen, ...ruled].map(({ where, answer }) => ({
    where: `${where} (${run})`,
    answer,
  }));
}

/**
 * The targets that a run's /sd lists, as pods of the Jobs of deploy/kubernetes, with what
 * Kubernetes says of each.
 */
async function podsOf(run: Run, token: string): Promise<Pod[]> {
  const response = await fetch(`${await run.metricsUrl()}/sd`, {
    headers: { authorization: `Bearer ${token}` },
  });
  const groups = (await response.json()) as {
    targets: [string];
    labels: { role: string; worker?: string };
  }[];
  return groups.map(({ targets: [address], labels: { role, worker } }) => ({
    address,
    labels: {
      __meta_kubernetes_pod_label_app_kubernetes_io_component: role,
      __meta_kubernetes_pod_label_job_name:
        worker === undefined ? 'lockstep-coordinator' : 'lockstep-workers',
      ...(worker === undefined
        ? {}
        : {
            __meta_kubernetes_pod_annotation_batch_kubernetes_io_job_completion_index:
              worker.replace('local-', ''),
          }),
    },
  }));
}

async function runIdOf(directory: string): Promise<string> {
  return (
    JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as {
      about: { runId: string };
    }
  ).about.runId;
}

/** Waits until every question has had an answer. */
async function answered(prometheus: Prometheus, questions: readonly Question[]): Promise<void> {
  let open = questions.filter(({ where }) => !unanswered.test(where));
  const isAnswered = async (): Promise<boolean> => {
    const answers = await Promise.all(open.map((question) => question.answer(prometheus)));
    open = open.filter((_, index) => answers[index]!.length === 0);
    return open.length === 0;
  };
  await prometheus
    .until('answers', isAnswered)
    .catch((error: unknown) =>
      assert.fail(`${open.map(({ where }) => where).join('\n')}\n${String(error)}`),
    );
}

/**
 * The red entries of legends. A busy machine makes workers late, which is trouble too, but none
 * that the test has caused.
 */
const redOf = (legends: readonly string[]): string[] =>
  legends.filter(
    (entry) => entry.endsWith('(red)') && !/^Stragglers: |: in quarantine = [1-9]/.test(entry),
  );

const noData = 'No data (plain)';
const aNumber = /^(?!0 )[\d.]+( K)? \(plain\)$/;
const needsDiscovery =
  /: (Processes down|Worker processes|Workers' own view|Answers per second|Connected|Copied to)/;
const podRun = 'lockstep/lockstep';

test(
  'dashboards on a real Prometheus',
  { skip: skipWithoutPrometheus || needsSignals },
  async (t) => {
    const directory = await temporaryDirectory(t);
    const tokenFile = join(directory, 'metrics.token');
    const token = 'a-token-of-some-length';
    await writeFile(tokenFile, `${token}\n`, { mode: 0o600 });
    const common = ['--recipe', await recipeFile(t, evaluated), '--metrics-token', tokenFile];
    const run = await startRun(t, { args: [...settings, ...common] });
    const metricsUrl = new URL(await run.metricsUrl());
    const runId = await runIdOf(run.directory);
    const prometheus = await startPrometheus(t, `${metricsUrl.origin}/sd`, {
      tokenFile,
      firesAtOnce: 'LockstepWorkerLost',
    });
    const staticJob = {
      job_name: 'lockstep',
      scrape_interval: '2s',
      authorization: { credentials_file: tokenFile },
      static_configs: [{ targets: [metricsUrl.host] }],
    };
    const withStaticTarget = isLong
      ? await startOwnPrometheus(t, stringify({ scrape_configs: [staticJob] }))
      : undefined;
    const has = (expr: string): Promise<void> =>
      prometheus.until(expr, async () => (await prometheus.instant(expr)).length > 0);
    const training = dashboards.find(({ uid }) => uid === 'lockstep-training')!;
    const reader = createReader(prometheus);
    const reads = (name: string, body: () => Promise<void>): Promise<void> =>
      t.test(name, { skip: noGrafana }, body);

    await reads('without a run, no figure has a value or a colour', async () => {
      for (const uid of ['training', 'fleet'])
        await reader.sees(uid, { Alerts: noData, 'Images per second': noData }, 'no-such-run');
    });

    await has('lockstep_run_stage{stage="gathering"}');
    await reads('a run that waits for its first workers shows nothing red', () =>
      reader.sees('training', {
        Stage: 'gathering (blue)',
        Progress: '0.0% (plain)',
        'Workers missing': '4 (blue)',
        Alerts: '0 (green)',
      }),
    );

    // As in a cluster, the coordinator's pod is scraped before the workers join.
    await prometheus.scrapePods(await podsOf(run, token));
    await has(`lockstep_run_stage{stage="gathering", run_id="${podRun}"}`);
    const joining = [
      ...common,
      '--connect',
      await run.endpoint(),
      '--backend',
      'jit',
      '--metrics-port',
      '0',
    ];
    // The workers pause, to leave the cores to other tests.
    const workers = [0, 1, 2, 3].map((index) =>
      start(t, 'worker', [...joining, '--name', `local-${index}`], { [pauseVariable]: '75' }),
    );
    await stepsDone(run, 1);
    const pods = await podsOf(run, token);
    assert.equal(pods.length, 5);
    await prometheus.scrapePods(pods);
    await has('count(lockstep_connected) == 8');

    await reads('nothing is red on a healthy run', async () => {
      const speeds = {
        'Steps per second': aNumber,
        'Images per second': aNumber,
        'Time left': /^\d+:\d\d:\d\d \(plain\)$/,
      };
      await reader.sees(
        'training',
        {
          Stage: 'training (green)',
          ...speeds,
          'Workers missing': '0 (green)',
          Alerts: '0 (green)',
        },
        runId,
      );
      await reader.sees(
        'fleet',
        {
          Runs: '1 (plain)',
          'Images per second': aNumber,
          'Processes down': '0 (green)',
          Alerts: '0 (green)',
        },
        runId,
      );
      const legends = [
        ...(await reader.legends('training', runId)),
        ...(await reader.legends('fleet', runId)),
      ];
      assert.deepEqual(redOf(legends), []);
      assert.deepEqual(
        legends.filter((entry) => /= .*(NaN|Inf|∞)/.test(entry)),
        [],
      );
      for (const phase of ['discriminator', 'generator'])
        assert.match(legends.join('\n'), new RegExp(`^Loss: ${phase}: ${phase} = \\d`, 'm'));
    });

    workers[0]!.child.kill('SIGKILL');
    await has(`ALERTS{alertname="LockstepWorkerLost", alertstate="firing", run_id="${runId}"}`);
    await reads('a worker that died is red, and so is its alert', async () => {
      await reader.sees(
        'training',
        { Stage: 'training (green)', 'Workers missing': '1 (red)', Alerts: '1 (red)' },
        runId,
      );
      await reader.sees('fleet', { 'Processes down': '1 (red)', Alerts: '1 (red)' }, podRun);
      assert.deepEqual(redOf(await reader.legends('training', runId)), [
        'Workers that joined, left and were refused: lost: disconnected = 1 (red)',
      ]);
      assert.deepEqual(redOf(await reader.legends('fleet', runId)), [
        `Workers lost: ${runId} disconnected = 1 (red)`,
      ]);
    });

    await t.test('every panel, annotation, variable and rule returns data', async () => {
      await answered(prometheus, [runId, podRun].flatMap(questionsAbout));
      const { groups } = (await prometheus.ask('rules')) as {
        groups: { rules: { name: string; health: string; lastError?: string }[] }[];
      };
      for (const { name, health, lastError } of groups.flatMap((group) => group.rules))
        assert.equal(health, 'ok', `${name}: ${lastError}`);
    });

    await t.test('targets get no duplicate labels', async () => {
      assert.deepEqual(await prometheus.instant('{exported_role!=""}'), []);
    });

    await t.test(
      'a static target fills all panels that need no worker discovery',
      { skip: longOnly },
      () =>
        answered(
          withStaticTarget!,
          questionsAbout(runId).filter(
            ({ where }) => where.includes('.json: ') && !needsDiscovery.test(where),
          ),
        ),
    );

    await prometheus.scrapePods([]);
    run.child.kill('SIGTERM');
    await within(run, 'its end', run.exited);
    await has(`up{role="coordinator", run_id="${runId}"} == 0`);
    await reads('a stopped run shows nothing red, and no speed', () =>
      reader.sees(
        'training',
        { Stage: 'stopped (blue)', 'Images per second': noData, 'Time left': noData },
        runId,
      ),
    );

    // The next run has the same address, as it has with the default port. A pod's address is not
    // used again.
    await has(`absent(up{run_id="${podRun}"})`);
    const nextDirectory = join(directory, 'next');
    const places = [
      '--run-dir',
      nextDirectory,
      '--bind',
      'tcp://127.0.0.1:0',
      '--metrics-port',
      metricsUrl.port,
      '--metrics-token',
      tokenFile,
    ];
    const startNext = (...args: string[]): Program =>
      start(t, 'coordinator', [...places, '--workers', '1', ...args]);
    const next = startNext('--recipe', tinyRecipe, '--steps', '5');
    await has(`lockstep_run_stage{run_id!~"${runId}|${podRun}"}`);
    const nextId = await runIdOf(nextDirectory);
    await t.test(
      'the dashboard moves on to a new run, and the former one keeps its values',
      async () => {
        const { values, options } = await variablesOf(training, prometheus, lastMinutes());
        assert.deepEqual(
          [values['shown_run'], options['shown_run'], options['run']![0]],
          [nextId, [nextId], nextId],
        );
        assert.equal(
          (await variablesOf(training, prometheus, lastMinutes(), { run: runId })).values[
            'shown_run'
          ],
          runId,
        );
        assert.deepEqual(
          await prometheus.instant(
            `min_over_time(lockstep_run_planned_steps{run_id="${runId}"}[15m]) == 5`,
          ),
          [],
        );
      },
    );

    await withStaticTarget?.until(
      'the next run',
      async () =>
        (await withStaticTarget.instant(`lockstep_run_step{run_id="${nextId}"}`)).length > 0,
    );
    next.child.kill('SIGKILL');
    await next.exited;
    await reads('a coordinator that died is red', () =>
      reader.sees('training', { Stage: 'no answer (red)', Alerts: noData }),
    );

    await t.test(
      'an unreachable coordinator shows red as a static target too',
      { skip: longOnly || noGrafana },
      () => createReader(withStaticTarget!).sees('training', { Stage: 'no answer (red)' }),
    );

    const resumed = startNext('--resume');
    await has(`lockstep_coordinator_term{run_id="${nextId}"} == 2`);
    start(t, 'worker', [
      '--recipe',
      tinyRecipe,
      '--backend',
      'jit',
      '--connect',
      /Listening at (\S+)\./.exec(resumed.output())![1]!,
    ]);
    assert.equal((await within(resumed, 'its end', resumed.exited)).code, 0);
    await t.test('the last step is recorded for a run shorter than the scrape interval', () =>
      has(`last_over_time(lockstep_run_step{run_id="${nextId}"}[15m]) == 5`),
    );
    await has(`up{role="coordinator", run_id="${nextId}"} == 0`);
    await reads('a complete run stays complete', async () => {
      await reader.sees('training', { Stage: 'completed (green)', Progress: '100.0% (plain)' });
      await reader.sees('fleet', { 'Processes down': noData }, nextId);
    });
  },
);
