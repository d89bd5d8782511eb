/**
 * The check of test/monitoring/grafana.ts, on a page with Grafana's attributes. That Grafana draws
 * such a page is not shown here.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { faultsOn } from './grafana-panels.ts';
import { noChromium, startBrowser } from '../support/browser.ts';

const element = (id: string, inside = ''): string =>
  `<div data-testid="data-testid ${id}">${inside}</div>`;
const panel = (title: string, content: string, head = ''): string =>
  element(`Panel header ${title}`, `<h2>${title}</h2>${head}${element('panel content', content)}`);

test(
  'the Grafana check detects broken, empty, blank and missing panels',
  { skip: noChromium },
  async (t) => {
    const browser = await startBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage();
    const panels = [
      panel('Loss: critic', '<canvas></canvas>', element('Panel header item description')),
      panel('Stage', 'training'),
      panel('Speed', '<canvas></canvas>', element('Panel status error')),
      panel('CPU', element('Panel data error message', 'No data')),
      panel('Alerts', '<span>No data</span>'),
      panel('Memory', ''),
    ];
    await page.setContent(panels.join(''));
    const wanted = ['Loss: $phase', 'Stage', 'Metric: $metric', 'Stag'].map((title) => ({
      title,
      type: 'timeseries',
    }));
    assert.deepEqual(await faultsOn(page, [...wanted, { title: 'Network', type: 'row' }]), [
      'Speed is broken',
      'CPU is empty',
      'Alerts is empty',
      'Memory is blank',
      'Metric: $metric is missing',
      'Stag is missing',
    ]);
  },
);
