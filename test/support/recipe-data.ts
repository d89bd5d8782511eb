/** The files of recipe-files.ts for one test, which also gets a cache of its own. */
import type { TestContext } from 'node:test';
import { temporaryDirectory } from './harness.ts';
import { cacheIn } from './here.ts';
import { writeRecipeFiles } from './recipe-files.ts';

export { forGpt2, gpt2s, png } from './recipe-files.ts';

export async function writeRecipeData(t: TestContext): ReturnType<typeof writeRecipeFiles> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  return writeRecipeFiles(folder);
}
