/**
 * Reads from a dashboard in a browser which of its panels are missing, broken or empty, by the
 * attributes that Grafana has for tests.
 */
import type { Page } from 'playwright-core';
import type { Panel } from './sources.ts';

const header = 'data-testid Panel header ';

/**
 * One sentence for each fault. `panels`: those of the dashboard's JSON. A repeated one has a
 * variable in its title, such as `$phase`.
 */
export async function faultsOn(
  page: Page,
  panels: readonly Pick<Panel, 'title' | 'type'>[],
): Promise<string[]> {
  const faults: string[] = [];
  const shown: string[] = [];
  for (const panel of await page
    .locator(`[data-testid^="${header}"]:not([data-testid^="${header}item "])`)
    .all()) {
    const title = (await panel.getAttribute('data-testid'))!.slice(header.length);
    const has = async (selector: string): Promise<boolean> =>
      (await panel.locator(selector).count()) > 0;
    const content = '[data-testid="data-testid panel content"]';
    shown.push(title);
    if (
      await has('[data-testid="data-testid Panel status error"], :text("Panel plugin not found")')
    )
      faults.push(`${title} is broken`);
    else if (await has('[data-testid="data-testid Panel data error message"], :text-is("No data")'))
      faults.push(`${title} is empty`);
    else if (
      !(await has(`${content} canvas`)) &&
      (await panel.locator(content).allInnerTexts()).join('').trim() === ''
    )
      faults.push(`${title} is blank`);
  }
  for (const { title, type } of panels) {
    const [start, variable] = title.split('$');
    const isShown = shown.some((each) =>
      variable === undefined ? each === title : each.startsWith(start!),
    );
    if (type !== 'row' && !isShown) faults.push(`${title} is missing`);
  }
  return faults;
}
