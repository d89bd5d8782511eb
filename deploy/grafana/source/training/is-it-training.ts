import { colored, colors, fixedColor } from '../colors.ts';
import type { Row } from '../frame.ts';
import { counts, figure, lines, state, troubleFigure } from '../panels.ts';
import { endedAs, firingAlerts } from '../runs.ts';
import { coordinator, run } from './selectors.ts';
import { whyEmpty } from '../why-empty.ts';

const inStage = (stages: string): string => `lockstep_run_stage{${run}, stage=~"${stages}"}`;
/**
 * The last value of a gauge, also after the run has ended. On resuming, a run may have had other
 * addresses: the present one counts.
 */
const latest = (gauge: string): string =>
  `(max(${gauge}{${run}}) or max(last_over_time(${gauge}{${run}}[$__range])))`;
const missing = `clamp_min(sum(lockstep_workers_wanted{${run}}) - sum(lockstep_workers{${run}}), 0)`;
const perSecond = (counter: string): string => `sum(rate(${counter}{${run}}[$__rate_interval]))`;
const whileRunning = `and on () ${inStage('gathering|training|starved')}`;

export const isItTraining: Row = {
  title: 'Is it training?',
  panels: [
    state(
      {
        title: 'Stage',
        description:
          'gathering waits for its first workers, starved for lost ones; /status says more. no answer: the coordinator has died, or hangs. gone: Prometheus no longer looks for it, and has not seen how it ended.',
        width: 3,
      },
      [
        { name: 'gathering', color: colors.neutral, expr: inStage('gathering') },
        { name: 'training', color: colors.healthy, expr: inStage('training') },
        { name: 'starved', color: colors.trouble, expr: inStage('starved') },
        { name: 'completed', color: colors.healthy, expr: endedAs(run, 'completed') },
        { name: 'stopped', color: colors.neutral, expr: endedAs(run, 'stopped') },
        { name: 'failed', color: colors.trouble, expr: endedAs(run, 'failed') },
        { name: 'ending', color: colors.neutral, expr: inStage('ended') },
        {
          name: 'no answer',
          color: colors.trouble,
          // The `up` of a static target names no run. The alert finds the run, and is pending at once.
          expr: `up{${coordinator}} == 0 or ALERTS{${run}, alertname="LockstepCoordinatorDown"}`,
        },
        {
          name: 'gone',
          color: colors.unknown,
          expr: `last_over_time(lockstep_run_info{${run}}[$__range])`,
        },
      ],
    ),
    figure(
      {
        title: 'Progress',
        description: 'Steps committed out of those planned, over all lives of the coordinator.',
        unit: 'percentunit',
        width: 3,
      },
      // It is rounded down, so that only a complete run has 100%.
      {
        progress: `floor(1000 * ${latest('lockstep_run_step')} / ${latest('lockstep_run_planned_steps')}) / 1000`,
      },
    ).decimals(1),
    figure(
      {
        title: 'Steps per second',
        description: 'Steps committed. 0 while the run waits for workers or stands still.',
        unit: 'short',
        width: 4,
      },
      { 'steps/s': `${perSecond('lockstep_steps_total')} ${whileRunning}` },
    ),
    figure(
      {
        title: 'Images per second',
        description: 'Training images consumed by committed steps.',
        unit: 'short',
        width: 4,
      },
      { 'images/s': `${perSecond('lockstep_images_total')} ${whileRunning}` },
    ),
    figure(
      {
        title: 'Time left',
        description:
          'Hours, minutes and seconds until the run is complete, if it goes on as in the last half minute.',
        unit: 'dthms',
        width: 4,
      },
      { left: `max(lockstep_run_remaining_seconds{${run}}) and on () ${inStage('training')}` },
    ),
    troubleFigure(
      {
        title: 'Workers missing',
        description:
          'How many fewer are connected than the run was asked to train with. Blue while it waits for its first workers.',
        width: 3,
      },
      {
        missing: `${missing} and on () ${inStage('training|starved')}`,
        awaited: `${missing} and on () ${inStage('gathering')}`,
      },
    ).overrideByName('awaited', colored(fixedColor(colors.neutral))),
    troubleFigure(
      {
        title: 'Alerts',
        description: 'Alerts of this run that are firing. The runbook has a section on each.',
        width: 3,
      },
      { alerts: firingAlerts(run) },
    ),
    lines(
      {
        title: 'Speed',
        description: 'Training images consumed by committed steps, a second.',
        unit: 'short',
        width: 6,
      },
      { 'images/s': perSecond('lockstep_images_total') },
      { from: 0 },
    ),
    lines(
      {
        title: 'FID of generated images',
        description:
          'Their Frechet distance to training images, in percent of the variance of the features. Lower is better; it should fall for the whole run.',
        unit: 'short',
        width: 6,
        whyEmpty: whyEmpty.quality,
      },
      { fid: `lockstep_evaluation_metric{${run}, name="fid"}` },
      { isLogarithmic: true },
    ),
    lines(
      {
        title: 'Coverage of the data',
        description:
          'The share of training images that have a generated one nearby. It falls when the generator loses variety (mode collapse).',
        unit: 'percentunit',
        width: 6,
        whyEmpty: whyEmpty.quality,
      },
      { coverage: `lockstep_evaluation_metric{${run}, name="coverage"}` },
      { from: 0 },
    ),
    counts(
      {
        title: 'Workers by state',
        description: 'Connected workers. A spare one is ready, but has no shard in this round.',
        width: 6,
      },
      { '{{state}}': `sum by (state) (lockstep_workers{${run}})` },
      { stacked: true, series: ['ready', 'joining', 'spare', 'computing'] },
    ),
  ],
};
