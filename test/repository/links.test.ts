/**
 * Everything that a document refers to exists: the targets of links, and the project's paths in
 * backticks.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { portablePath } from '@lockstep/shared';
import { projectFiles, withoutGit } from '../support/clean-copy.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const files = withoutGit
  ? []
  : (await projectFiles()).filter((file) => existsSync(join(root, file)));
const documents = files.filter((file) => file.endsWith('.md'));

describe('links in the docs', () => {
  test('links lead to existing files and headings', { skip: withoutGit }, () => {
    const broken = documents.flatMap((document) =>
      linksIn(read(document))
        .filter((link) => !leadsSomewhere(document, link))
        .map((link) => `${document}: ${link}`),
    );
    assert.deepEqual(broken, []);
  });

  test('project paths in backticks exist', { skip: withoutGit }, () => {
    const missing = documents.flatMap((document) =>
      pathsIn(read(document))
        .filter((path) => !existsSync(join(root, path)))
        .map((path) => `${document}: ${path}`),
    );
    assert.deepEqual(missing, []);
  });

  test('files named in source comments exist', { skip: withoutGit }, () => {
    const sources = files.filter((file) =>
      /^(packages|test|bench|scripts|deploy)\/.*\.m?ts$/.test(file),
    );
    const missing = sources.flatMap((source) =>
      filesIn(read(source))
        .filter((name) => !files.some((file) => `/${file}`.endsWith(`/${name}`)))
        .map((name) => `${source}: ${name}`),
    );
    assert.deepEqual(missing, []);
  });

  test('the index of decisions lists every page, once', () => {
    const pages = readdirSync(join(root, 'docs/decisions')).filter((name) => name !== 'README.md');
    const index = linksIn(read('docs/decisions/README.md')).filter((link) => !link.includes('/'));
    assert.deepEqual(index.toSorted(), pages.toSorted());
  });

  test('no placeholder or TODO is left', { skip: withoutGit }, () => {
    assert.deepEqual(
      documents.filter((document) => /^[A-Z]+(_[A-Z]+)+$|\bTODO\b/m.test(prose(read(document)))),
      [],
    );
  });

  test('the checker detects broken links, anchors and paths', () => {
    assert.deepEqual(
      linksIn('[a](b.md) ![c](d.png) [`e`](https://x) [f](g.md#h "title")\n\n    [code](i)\n'),
      ['b.md', 'd.png', 'g.md#h'],
    );
    assert.equal(leadsSomewhere('docs/start/install.md', '../../README.md#speed'), true);
    for (const link of ['../../README.md#no-such-heading', 'no-such-file.md', '#no-such-heading']) {
      assert.equal(leadsSomewhere('docs/start/install.md', link), false, link);
    }
    assert.deepEqual(
      pathsIn('`test/x.ts` `node scripts/y.mjs --flag` `src/z.ts` `data/src/media`'),
      ['test/x.ts', 'scripts/y.mjs', 'packages/data/src/media'],
    );
  });
});

function read(document: string): string {
  return readFileSync(join(root, document), 'utf8');
}

/** A Markdown text without its blocks of code. */
function prose(text: string): string {
  return text.replace(/^```.*?^```$/gms, '').replace(/^ {4}.*$/gm, '');
}

/** Targets of a text's links that are within the project. */
function linksIn(text: string): string[] {
  const targets = [...prose(text).matchAll(/\]\(([^\s)]+)[^)]*\)/g)].map((match) => match[1]!);
  return targets.filter((target) => !/^[a-z]+:/.test(target));
}

function leadsSomewhere(document: string, link: string): boolean {
  const [file = '', anchor] = link.split('#');
  const target =
    file === '' ? document : portablePath(relative(root, join(root, dirname(document), file)));
  if (!existsSync(join(root, target))) return false;
  return anchor === undefined || anchorsOf(read(target)).includes(anchor);
}

/** Anchors of a document's headings, as GitHub makes them. */
function anchorsOf(text: string): string[] {
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map((match) => match[1]!);
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replace(/\s/g, '-'),
  );
}

/**
 * Names of files in backticks, in comments of code. What runs make, and what this project compiles,
 * is not among them.
 */
function filesIn(code: string): string[] {
  const comments = [...code.matchAll(/^\s*(?:\/\*\*|\*|\/\/)(.*)$/gm)]
    .map((match) => match[1]!)
    .join('\n');
  return [...comments.matchAll(/`((?:[\w-]+\/)*[\w.-]+\.(?:ts|mjs|cc|md))`/g)].map(
    (match) => match[1]!,
  );
}

/**
 * Paths in backticks that name a file or folder of the repository. Documents may leave out
 * `packages/` before a package's `src`.
 */
function pathsIn(text: string): string[] {
  const spans = [...prose(text).matchAll(/`([^`\n]+)`/g)].flatMap((match) =>
    match[1]!.split(/\s+/),
  );
  return spans
    .map((word) => (/^[a-z]+\/src\//.test(word) ? `packages/${word}` : word))
    .filter((word) => /^(packages|test|bench|scripts|docs|examples|deploy)\/[\w./-]+$/.test(word));
}
