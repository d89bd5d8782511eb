import { byId } from './elements.ts';

const classesShown = 5;

/** Replaces the items of a list. The lines stay text. */
export function showList(id: string, lines: readonly string[]): void {
  byId(id).replaceChildren(
    ...lines.map((textContent) => Object.assign(document.createElement('li'), { textContent })),
  );
}

/** A line for each of the likeliest classes, with its probability. */
export function likeliestClasses(
  probabilities: Float32Array,
  names: readonly string[] = [],
): string[] {
  return Array.from(probabilities, (probability, index) => ({ probability, index }))
    .toSorted((one, other) => other.probability - one.probability)
    .slice(0, classesShown)
    .map(
      ({ probability, index }) => `${names[index] ?? index}: ${(100 * probability).toFixed(1)} %`,
    );
}
