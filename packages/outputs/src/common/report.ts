/** Renders an evaluation as an HTML page in one file, without scripts or links. */

export interface Score {
  readonly name: string;
  /** The name of the class that the score is about. */
  readonly label?: string;
  readonly value: number;
  readonly standardError?: number;
  readonly unit: string;
  /** How the score was computed, and which values are good. */
  readonly method: string;
  /** The paper that the method is from. */
  readonly source: string;
}

/** Returns the title of a score in reports and logs: 'Class 3 (dogs)'. */
export const scoreTitle = ({ name, label }: Pick<Score, 'name' | 'label'>): string =>
  label === undefined ? name : `${name} (${label})`;

export interface ReportImage {
  readonly title: string;
  readonly caption: string;
  readonly png: Buffer;
}

export interface ReportPage {
  readonly title: string;
  /** A warning above all else. */
  readonly notice?: string | undefined;
  /** More of the page, as HTML. */
  readonly sections?: readonly string[];
  readonly facts: readonly (readonly [string, string])[];
  readonly scores: readonly Score[];
  readonly images: readonly ReportImage[];
}

const style = `
  :root { color-scheme: light dark; }
  body { font: 16px/1.5 system-ui, sans-serif; max-width: 60rem; margin: 2rem auto; padding: 0 1rem; }
  table { border-collapse: collapse; width: 100%; }
  th, td { text-align: left; vertical-align: top; padding: 0.4rem 0.8rem 0.4rem 0; border-bottom: 1px solid #8886; }
  td.value { white-space: nowrap; font-variant-numeric: tabular-nums; }
  small { opacity: 0.8; }
  img { max-width: 100%; image-rendering: pixelated; }
  figure { margin: 1rem 0; }
  .notice { border: 2px solid #d55e00; padding: 0.6rem 1rem; font-weight: bold; }
  .columns { display: grid; grid-template-columns: repeat(auto-fill, minmax(18rem, 1fr)); gap: 1.5rem; align-items: start; }
  .columns caption { text-align: left; }
  .columns th { font-weight: normal; width: 45%; overflow-wrap: anywhere; }
  .columns th, .columns td { padding: 0.15rem 0.4rem 0.15rem 0; line-height: 1; font-size: 0.85rem; vertical-align: middle; }
  .bar { display: inline-block; width: 1.5rem; height: 0.6rem; background: #e69f00; }
  .bar.real { background: #0072b2; }
`;

export function renderReport({
  title,
  notice,
  facts,
  scores,
  images,
  sections = [],
}: ReportPage): string {
  const rows = scores.map(
    (score) =>
      `<tr><th scope="row">${escapeHtml(scoreTitle(score))}</th><td class="value">${formatValue(score)}</td><td>${escapeHtml(score.method)}<br><small>${escapeHtml(score.source)}</small></td></tr>`,
  );
  const figures = images.map(
    ({ title: name, caption, png }) =>
      `<figure><h2>${escapeHtml(name)}</h2><img alt="${escapeHtml(caption)}" src="data:image/png;base64,${png.toString('base64')}"><figcaption>${escapeHtml(caption)}</figcaption></figure>`,
  );
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escapeHtml(title)}</title>
<style>${style}</style>
<h1>${escapeHtml(title)}</h1>
${notice === undefined ? '' : `<p class="notice">${escapeHtml(notice)}</p>`}
<table>${facts.map(([name, value]) => `<tr><th scope="row">${escapeHtml(name)}</th><td>${escapeHtml(value)}</td></tr>`).join('\n')}</table>
${rows.length === 0 ? '' : `<h2>Scores</h2>\n<table><tr><th>Score</th><th>Value</th><th>How it was computed</th></tr>\n${rows.join('\n')}</table>`}
${[...figures, ...sections].join('\n')}
</html>
`;
}

function formatValue({ value, standardError, unit }: Score): string {
  const error = standardError === undefined ? '' : ` &plusmn; ${standardError.toPrecision(2)}`;
  return `${value.toPrecision(4)}${error} ${escapeHtml(unit)}`;
}

export function escapeHtml(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;');
}
