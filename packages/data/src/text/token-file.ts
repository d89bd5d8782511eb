/**
 * Converts texts to a file of tokens: in memory, or in the user's cache folder if that would be too
 * much.
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  byteTokenizer,
  cacheFolder,
  sha256,
  sizeText,
  stampOf,
  type Tokenizer,
} from '@lockstep/shared';
import { createWriter, openCached } from '../common/cached-file.ts';
import { type DataFile, openByPosition, residentFile } from '../common/data-file.ts';
import { checkPath } from '../common/refuse-data.ts';
import { type TextSource, textsOf } from './texts-of-files.ts';

interface Texts extends TextSource {
  readonly tokenizer: Tokenizer;
  /** SHA-256 of the tokenizer. Undefined for the tokenizer of bytes. */
  readonly tokenizerSha256: string | undefined;
}

export interface OpenOptions {
  /** Called with a sentence for the user before texts are converted, if that takes long. */
  readonly logLine?: ((sentence: string) => void) | undefined;
  /**
   * Whether tokens in the cache are ignored, since files may have changed although their sizes and
   * times have not.
   */
  readonly recompute?: boolean | undefined;
}

/** The type in which tokens are stored: the smallest that holds the vocabulary. */
export function arrayFor({
  vocabulary,
}: Pick<Tokenizer, 'vocabulary'>): typeof Uint8Array | typeof Uint16Array | typeof Int32Array {
  if (vocabulary <= 2 ** 8) return Uint8Array;
  return vocabulary <= 2 ** 16 ? Uint16Array : Int32Array;
}

/**
 * Version of the conversion of texts to tokens: to be raised when the same files give other tokens
 * than before.
 */
const conversion = 'tokens 3';
/** The mark between two stories in published texts. The line break after it belongs to neither. */
const mark = '<|endoftext|>';
const endOfStory = /<\|endoftext\|>\n*/;
/** Sizes of texts that take some seconds to convert, for the tokenizer of bytes and for others. */
const largeBytes = { bytes: 2 ** 28, words: 2 ** 21 } as const;

/**
 * The tokens that were opened last. They are kept as long as they are in use, since a run opens
 * both splits of one text.
 */
let latest: { readonly stamp: string; readonly file: WeakRef<DataFile> } | undefined;

/**
 * Opens the tokens of texts, from the cache if they are there. Throws `data-invalid`, or `disk` if
 * too many cannot be written.
 */
export async function openTokens(
  texts: Texts,
  { logLine, recompute = false }: OpenOptions,
): Promise<DataFile> {
  const facts = await Promise.all(texts.files.map(({ path }) => checkPath(path)));
  const files = facts.map(
    (each, index) => `${JSON.stringify(texts.files[index])} ${stampOf(each)}`,
  );
  const stamp = [conversion, texts.field, texts.tokenizerSha256, ...files].join('\n');
  const path = join(cacheFolder('tokens'), sha256(stamp));
  const opened = latest?.stamp === stamp ? latest.file.deref() : undefined;
  let file = recompute ? undefined : (opened ?? openCached(path, stamp));
  if (file === undefined) {
    const size = facts.reduce((sum, each) => sum + each.size, 0);
    if (size > largeBytes[texts.tokenizerSha256 === undefined ? 'bytes' : 'words'])
      logLine?.(`Reading ${sizeText(size)} of text once, for its tokens.`);
    file = await convert(texts, path, stamp);
  }
  if (file.isResident) latest = { stamp, file: new WeakRef(file) };
  return file;
}

async function convert(texts: Texts, path: string, stamp: string): Promise<DataFile> {
  const out = createWriter(path, 'The tokens of this text');
  try {
    for await (const tokens of tokensOf(texts)) out.write(tokens);
    // The tokens of words are kept in any case, since a megabyte of text takes a second or two.
    const resident = out.end(texts.tokenizerSha256 !== undefined);
    return resident === undefined
      ? openByPosition(path, (await stat(path)).size, stamp)
      : residentFile(path, resident, stamp);
  } catch (error) {
    out.discard();
    throw error;
  }
}

/**
 * Converts texts to tokens piece by piece. If there are several texts, each is followed by the
 * token that ends a text.
 */
async function* tokensOf(texts: Texts): AsyncGenerator<Uint8Array> {
  const { tokenizer } = texts;
  const Tokens = arrayFor(tokenizer);
  const bytesOf = (tokens: readonly number[]): Uint8Array =>
    new Uint8Array(Tokens.from(tokens).buffer);
  const encoder = new TextEncoder();
  const end = bytesOf(tokenizer.endOfText === undefined ? [] : [tokenizer.endOfText]);
  // Other tokenizers than GPT-2's would read the mark as letters.
  const isToken = tokenizer.encode(mark).length === 1;
  let count = 0;
  let isMarked = false;
  for await (const text of textsOf(texts)) {
    let isOpen = false;
    for await (const part of partsOf(text)) {
      for (const [index, story] of (isToken ? [part] : part.split(endOfStory)).entries()) {
        if (index > 0) [isOpen, isMarked] = [false, true];
        if (story === '') continue;
        if (!isOpen && count > 0) yield end;
        if (!isOpen) count += 1;
        isOpen = true;
        // Faster than an array of numbers.
        yield tokenizer === byteTokenizer
          ? encoder.encode(story)
          : bytesOf(tokenizer.encode(story));
      }
    }
  }
  if (count > 1 || isMarked) yield end;
}

/**
 * The usual number of characters in a part, and the most of a part without a space after a word.
 */
const canonicalPart = 2 ** 16;
const longestPart = 2 ** 20;
const longestMark = 16;

/**
 * Cuts a text into parts, since tokenizers need a multiple of its memory. Parts begin where almost
 * all tokenizers begin a token, and do not depend on the pieces in which the text is read.
 */
export async function* partsOf(
  pieces: AsyncIterable<string> | Iterable<string>,
): AsyncGenerator<string> {
  let waiting = '';
  for await (const piece of pieces) {
    waiting += piece;
    for (let end = endOfPart(waiting); end !== undefined; end = endOfPart(waiting)) {
      yield waiting.slice(0, end);
      waiting = waiting.slice(end);
    }
  }
  if (waiting !== '') yield waiting;
}

/**
 * Finds where to cut a long text, so that the tokenizer gets it in parts. Undefined if that depends
 * on the text that follows.
 */
function endOfPart(text: string): number | undefined {
  if (text.length <= canonicalPart) return undefined;
  // At the space after a word. Llama 2's tokenizer may give one token more there.
  const word = /[\p{L}\p{N}](?=[ \n])/gu;
  word.lastIndex = canonicalPart;
  const found = word.exec(text.length > longestPart ? text.slice(0, longestPart) : text);
  if (found !== null) return word.lastIndex;
  if (text.length <= longestPart) return undefined;
  // Neither within a mark such as <|endoftext|> nor within a character.
  const start = text.lastIndexOf('<|', longestPart - 1);
  if (start > longestPart - longestMark) return start;
  return text.codePointAt(longestPart - 1)! > 0xffff ? longestPart - 1 : longestPart;
}
