// Which pages the site has, and where.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('..', import.meta.url));

/** The place of a document of the repository among the site's pages. */
export const pageOf = (document) =>
  document.replace(/^docs\//, '').replace(/README\.md$/, 'index.md');

/** The sidebar is the table of contents in README.md. */
export function sidebar() {
  const [, contents] = readFileSync(join(root, 'README.md'), 'utf8').split(/^## Manual$/m);
  return [...contents.matchAll(/^\| (.+?) \| (\[.*) \|$/gm)].map(([, part, links]) => ({
    text: part,
    items: [...links.matchAll(/\[(.+?)\]\((.+?)\)/g)].map(([, text, document]) => ({
      text,
      link: `/${pageOf(document)}`,
    })),
  }));
}
