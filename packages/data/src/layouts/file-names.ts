/** Reads the words in the name of a file, as a label or a caption. */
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
