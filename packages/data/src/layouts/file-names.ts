/** Infers facts about images from the names of their files. */
import { baseOf, withoutEnding } from '../common/file-list.ts';

/**
 * Words that do not describe an image: cameras, phones and programs put them into the names of
 * files.
 */
const noCaption =
  /^(img|image|dsc[nf]?|dscf|pxl|mvi?|photo|picture|pic|screen ?shot|scan|frame|untitled|copy|of|edited|final|thumb|file)$/;

/** The words of a file's name: 'red heart' for red-heart_2.png. */
export function wordsOfName(name: string): string {
  const parts = withoutEnding(baseOf(name))
    .replaceAll(/(\p{Ll})(\p{Lu})/gu, '$1 $2')
    .split(/[^\p{L}\p{M}\p{N}']+/u);
  return parts
    .filter((part) => /^[\p{L}\p{M}']+$/u.test(part) && !noCaption.test(part.toLowerCase()))
    .join(' ');
}

/**
 * Whether the words of file names are captions: nearly all have words, and most have different
 * ones.
 */
export function areCaptions(texts: readonly string[]): boolean {
  const described = texts.filter((text) => /\p{L}{3}|[^\p{ASCII}]/u.test(text));
  return (
    described.length >= 0.9 * texts.length &&
    new Set(described).size * 2 > texts.length &&
    described.length > 1
  );
}
