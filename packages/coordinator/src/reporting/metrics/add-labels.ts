/** A sample in Prometheus's text format: its name, its labels if it has any, and its value. */
const sample = /^([\w:]+)(?:\{(.*)\})? (\S+)$/s;
const label = /(\w+)="(?:[^"\\]|\\.)*"/g;

/** Adds labels to every sample of a text in Prometheus's format, unless the sample has them. */
export function addLabels(text: string, labels: Readonly<Record<string, string>>): string {
  const added = Object.entries(labels).map(([name, value]) => ({
    name,
    pair: `${name}="${value.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`,
  }));
  const addToLine = (line: string): string => {
    const [, metric, ownText = '', value] = sample.exec(line) ?? [];
    if (metric === undefined) return line;
    const own = [...ownText.matchAll(label)].map(([pair, name]) => ({ name, pair }));
    const missing = added.filter(({ name }) => own.every((each) => each.name !== name));
    return `${metric}{${[...own, ...missing].map(({ pair }) => pair).join(',')}} ${value}`;
  };
  return text.split('\n').map(addToLine).join('\n');
}
