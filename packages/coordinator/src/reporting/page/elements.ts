/**
 * Helpers for the document. They change only what is different, since a change disturbs selections
 * and screen readers.
 */

export function byId(id: string): HTMLElement {
  return document.getElementById(id)!;
}

/** Makes an element from the template of the page with this id. */
export function copyOf(id: string): HTMLElement {
  return (byId(id) as HTMLTemplateElement).content.firstElementChild!.cloneNode(
    true,
  ) as HTMLElement;
}

interface Look {
  readonly className?: string | undefined;
  readonly text?: string;
  /** Number of a colour in the theme: 2 is `--line-2`. */
  readonly colour?: number;
}

export function element<K extends keyof HTMLElementTagNameMap>(
  name: K,
  { className, text, colour }: Look = {},
): HTMLElementTagNameMap[K] {
  const made = document.createElement(name);
  if (className !== undefined) made.className = className;
  if (text !== undefined) made.textContent = text;
  if (colour !== undefined) made.style.setProperty('--colour', `var(--line-${colour})`);
  return made;
}

export function setText(node: Node, text: string): void {
  if (node.textContent !== text) node.textContent = text;
}

/** Adds or removes children at the end of `parent` until there are `count`. */
export function keepChildren(
  parent: HTMLElement,
  count: number,
  make: (index: number) => HTMLElement,
): HTMLElement[] {
  while (parent.children.length > count) parent.lastElementChild!.remove();
  while (parent.children.length < count) parent.append(make(parent.children.length));
  return [...parent.children] as HTMLElement[];
}

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => string | HTMLElement;
  /** How the column looks. Numbers are aligned on the right; prose may take several lines. */
  readonly kind?: 'number' | 'prose' | 'wide';
  /** Number of the theme's colour that is shown beside the title. */
  readonly colour?: number;
}

/** Adds a table to the section `${id}-section`, and returns the function that fills it. */
export function createTable<T>(
  id: string,
  columns: readonly Column<T>[],
): (rows: readonly T[]) => void {
  const table = copyOf('table');
  table.setAttribute('aria-labelledby', `${id}-title`);
  const body = table.querySelector('tbody')!;
  body.id = id;
  const heads = columns.map(({ title, kind, colour }) => {
    const head = element('th', { className: kind });
    head.scope = 'col';
    head.append(
      ...(colour === undefined ? [] : [element('span', { className: 'swatch', colour })]),
      title,
    );
    return head;
  });
  table.querySelector('thead tr')!.append(...heads);
  byId(`${id}-section`).append(table);
  return (rows) => {
    const lines = keepChildren(body, rows.length, () => element('tr'));
    rows.forEach((row, index) => {
      const cells = keepChildren(lines[index]!, columns.length, (column) =>
        element('td', { className: columns[column]!.kind }),
      );
      columns.forEach(({ cell }, column) => {
        const shown = cell(row);
        if (typeof shown === 'string') setText(cells[column]!, shown);
        else cells[column]!.replaceChildren(shown);
      });
    });
  };
}
