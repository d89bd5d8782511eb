/** Names the files of a split in a spec: one by one or, if they are many, by what they share. */
import { extname } from 'node:path';
import { z } from 'zod';
import { commonFolder } from '../common/file-list.ts';
import { partIn } from '../common/split-names.ts';

const patternSchema = z.object({
  /** The files below this folder, which ends with '/' or is ''. */
  folder: z.string(),
  endings: z.array(z.string()),
  /** The split whose name they have in their paths below that folder. */
  part: z.enum(['train', 'test', 'validation']).optional(),
  except: z.array(z.string()),
});
type Pattern = z.infer<typeof patternSchema>;

/** A name in a spec. Workers get specs from elsewhere, so none may lead out of `--data`. */
export const nameSchema = z.string().refine((name) => !name.split(/[/\\]/).includes('..'));

export const fileNamesSchema = z.union([z.array(nameSchema).readonly(), patternSchema]);
export type FileNames = z.infer<typeof fileNamesSchema>;

const mostListedNames = 200;

/** Returns a short value from which `expandNames` gives `names` again. `all`: all listed names. */
export function compactNames(names: readonly string[], all: readonly string[]): FileNames {
  if (names.length <= mostListedNames) return names;
  const folder = commonFolder(names);
  const endings = [...new Set(names.map((name) => extname(name)))];
  const parts = new Set(names.map((name) => partIn(name.slice(folder.length))));
  const shared = { folder, endings, part: parts.size === 1 ? [...parts][0] : undefined };
  const chosen = new Set(names);
  const except = matchesOf({ ...shared, except: [] }, all).filter((name) => !chosen.has(name));
  const pattern = { ...shared, except };
  const isExact = matchesOf(pattern, all).join('\n') === names.join('\n');
  return isExact && except.length < names.length ? pattern : names;
}

export const expandNames = (names: FileNames, all: readonly string[]): readonly string[] =>
  'folder' in names ? matchesOf(names, all) : names;

/** The names that match, by code unit. */
function matchesOf({ folder, endings, part, except }: Pattern, all: readonly string[]): string[] {
  const ownEndings = new Set(endings);
  const leftOut = new Set(except);
  return all
    .filter(
      (name) => name.startsWith(folder) && ownEndings.has(extname(name)) && !leftOut.has(name),
    )
    .filter((name) => part === undefined || partIn(name.slice(folder.length)) === part)
    .toSorted();
}
