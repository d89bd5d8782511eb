import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';

const { hashFiles, isBuildCurrent, stampBuild } = await import(
  new URL('../../scripts/build-stamp.mjs', import.meta.url).href
);

test('npm start builds again after any change of sources, dependencies or bundles', (t) => {
  const root = scratchDirectory(t);
  const change = (file: string): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    appendFileSync(join(root, file), 'x');
  };
  const [source, bundle] = ['packages/a/src/a.ts', 'packages/a/dist/a.js'];
  const build = (...changed: string[]): void => {
    const before: unknown = hashFiles(root);
    changed.forEach(change);
    stampBuild(root, before);
  };
  change(source);
  assert.ok(!isBuildCurrent(root));
  for (const disturb of [
    () => change(source),
    () => change('docs/start/new.md'),
    () => change('node_modules/.package-lock.json'),
    () => rmSync(join(root, bundle)),
    () => rmSync(join(root, source)),
    () => build(bundle, source),
  ]) {
    build(bundle, 'packages/shared/docs/page.md');
    change('runs/first/losses.jsonl');
    assert.ok(isBuildCurrent(root));
    disturb();
    assert.ok(!isBuildCurrent(root), String(disturb));
  }
});
