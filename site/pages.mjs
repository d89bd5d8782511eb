// Gathers the site's pages in site/pages: README.md, and every document that links lead to from
// there. Other files that they link to are copied beside them, so the site needs no repository to
// link to. Old addresses of pages get redirects.
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { pageOf, root } from './contents.mjs';

const pages = join(root, 'site/pages');

function write(path, content) {
  mkdirSync(dirname(join(pages, path)), { recursive: true });
  writeFileSync(join(pages, path), content);
}

rmSync(pages, { recursive: true, force: true });
cpSync(
  join(root, 'packages/coordinator/src/reporting/page/icon.svg'),
  join(pages, 'public/icon.svg'),
);
// A set's loop also visits what is added meanwhile.
const documents = new Set(['README.md']);
for (const document of documents) {
  const from = (path) => `./${posix.relative(posix.dirname(pageOf(document)), path)}`;
  const text = readFileSync(join(root, document), 'utf8').replace(
    /(!?)(\[[^\]]*\])\((?![a-z]+:)([^\s)#]+)(#[^\s)]*)?\)/g,
    (_, image, label, link, anchor = '') => {
      const target = posix.join(posix.dirname(document), link);
      if (target.endsWith('.md')) {
        documents.add(target);
        return `${label}(${from(pageOf(target))}${anchor})`;
      }
      if (statSync(join(root, target)).isDirectory()) return label.slice(1, -1);
      // Browsers show code only as .txt.
      const copy = /\.(png|svg|ipynb)$/.test(target) ? `files/${target}` : `files/${target}.txt`;
      cpSync(join(root, target), join(pages, 'public', copy));
      return image === '' ? `${label}(${from(copy)}){target="_blank"}` : `!${label}(/${copy})`;
    },
  );
  // A search finds the manual, and not the accounts of tests and decisions.
  const isManual = /^(README\.md|docs\/(start|guides|reference|benchmarks)\/)/.test(document);
  write(pageOf(document), isManual ? text : `---\nsearch: false\n---\n\n${text}`);
}
