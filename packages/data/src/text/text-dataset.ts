/**
 * Text as a data set of tokens. Samples are windows that share one token, since the first token of
 * a window is not predicted.
 */
import { byteTokenizer, dataInputs } from '@lockstep/shared';
import { type Dataset, distinguished, type Field, type Split } from '../common/dataset.ts';
import { type DataFile, sha256Of } from '../common/data-file.ts';
import { textField } from '../common/data-kind.ts';
import type { ReadingRecipe, ReadOptions } from '../common/data-request.ts';
import { checkedField } from '../common/file-dataset.ts';
import { hasRecords } from '../common/file-kinds.ts';
import { numbersIn } from '../common/reading.ts';
import { refuseData, refuseForRecipe } from '../common/refuse-data.ts';
import { type TextFiles, type TextSpec, withFormats } from '../specs/text.ts';
import { readTokenizer, type StoredTokenizer, tokenizerOf } from './stored-tokenizer.ts';
import { defaultTextField, notesOnTexts } from './texts-of-files.ts';
import { arrayFor, type OpenOptions, openTokens } from './token-file.ts';

/**
 * Size of the test split that is cut from the end of a text: this part of its samples, and at most
 * so many: evaluations read all.
 */
const defaultTestSplit = { part: 0.1, most: 5000 };
/**
 * The least number of tokens in a sample, also the number without a recipe: a token and the next
 * one.
 */
const shortestSample = 2;

/** Opens a split of texts, in samples as long as the recipe reads. Throws `data-invalid` or `disk`. */
export async function openText(
  spec: TextSpec,
  files: TextFiles,
  options: ReadOptions,
  opening: OpenOptions,
): Promise<Dataset> {
  const { source, isOfSplit, notes } = files;
  const { split, recipe, holdOut } = options;
  const { name, from } = fieldIn(files, options.fields);
  const stored =
    options.tokenizer === undefined ? undefined : await readTokenizer(options.tokenizer);
  const tokenizer = stored === undefined ? byteTokenizer : await tokenizerOf(stored);
  const field = { name, dtype: 'int32', vocabulary: tokenizer.vocabulary } as const;
  // Before the text is read, which may take long.
  const length =
    recipe === undefined ? shortestSample : lengthOf(recipe, { source, field }, stored);
  const texts = { files: withFormats(spec, files, options), field: from };
  const tokens = await openTokens(
    { ...texts, tokenizer, tokenizerSha256: stored?.sha256 },
    opening,
  );
  const byDefault = isOfSplit ? undefined : defaultTestSplit;
  const share = holdOut === undefined ? byDefault : { part: holdOut, most: Infinity };
  // Part of the data's SHA-256: other tokenizers and other splits make other data.
  const variant = `tokens of ${stored?.sha256 ?? 'UTF-8'}${share === undefined ? '' : `, without ${share.part}, at most ${share.most}`}`;
  return {
    ...distinguished(cut({ source, tokens, field, share, split }, length), variant),
    notes: [...notes, ...(await notesOnTexts(texts))],
  };
}

/**
 * Parses `--fields tokens=NAME`: the recipe's name of the tokens, and the name of the text in lines
 * of JSON and in tables.
 */
export function fieldIn(
  { source, paths }: TextFiles,
  fields = `${textField}=${textField}`,
): { readonly name: string; readonly from: string } {
  const [name, from] = fields.split('=') as [string, string];
  if (
    fields.includes(',') ||
    (!hasRecords(paths[0]!) && ![textField, defaultTextField].includes(from))
  )
    refuseData(
      `--fields ${fields}: ${source} has one field, ${textField}. Give --fields NAME=${textField}.`,
    );
  return { name, from: from === textField ? defaultTextField : from };
}

interface Tokens {
  readonly source: string;
  readonly field: Omit<Field, 'shape'> & { readonly vocabulary: number };
}

interface Text extends Tokens {
  readonly tokens: DataFile;
  /**
   * The part of the text that is the test split. Undefined if the test split has files of its own.
   */
  readonly share: typeof defaultTestSplit | undefined;
  readonly split: Split;
}

function cut({ source, tokens, field: spec, share, split }: Text, length: number): Dataset {
  const Type = arrayFor(spec);
  const width = Type.BYTES_PER_ELEMENT;
  const all = Math.floor((tokens.size / width - 1) / (length - 1));
  if (all < 1)
    refuseForRecipe(
      `${source} has ${tokens.size / width} tokens, but one sample needs ${length}. Give --data more text, or make data.${spec.name}.shape shorter in the recipe.`,
    );
  const heldOut =
    share === undefined
      ? 0
      : Math.min(all - 1, share.most, Math.max(1, Math.round(share.part * all)));
  const isHeldOut = split === 'test' && share !== undefined;
  if (isHeldOut && heldOut === 0)
    refuseData(
      `${source} is too short for a test split: it has only one sample of ${length} tokens.`,
    );
  const [first, count] = isHeldOut ? [all - heldOut, heldOut] : [0, all - heldOut];
  const field: Field = { ...spec, shape: [length] };
  return {
    source:
      share === undefined
        ? source
        : `${source} (the last ${heldOut} of ${all} samples${isHeldOut ? '' : ' are the test split'})`,
    count,
    fields: [field],
    isResident: tokens.isResident,
    stamp: tokens.stamp,
    computeSha256: () => sha256Of([tokens]),
    read(name, ids, out) {
      checkedField({ fields: [field], count }, name, ids, out);
      const bytes = length * width;
      const stored = new Uint8Array(ids.length * bytes);
      ids.forEach((id, row) =>
        tokens.read(
          (first + id) * (length - 1) * width,
          stored.subarray(row * bytes, (row + 1) * bytes),
        ),
      );
      numbersIn('int32', out).set(new Type(stored.buffer));
    },
    close: () => tokens.close(),
  };
}

/**
 * The number of tokens in each of the recipe's samples. Throws `data-invalid` if it does not read
 * such text.
 */
function lengthOf(
  recipe: ReadingRecipe,
  { source, field: { name, vocabulary } }: Tokens,
  stored: StoredTokenizer | undefined,
): number {
  const refuse = (problem: string): never =>
    refuseForRecipe(`The recipe '${recipe.name}' ${problem}.`);
  const inputs = dataInputs(recipe);
  if (inputs.length === 0) return shortestSample;
  const isRow = ({ shape }: { readonly shape: readonly number[] }): boolean =>
    shape.length === 1 && shape[0]! >= shortestSample;
  const input = inputs.find((each) => each.name === name);
  if (input === undefined) {
    const other = inputs.find(({ dtype, spec }) => dtype === 'int32' && isRow(spec));
    return refuse(
      other === undefined
        ? `reads ${inputs.map((each) => each.name).join(', ')}, but ${source} has only the field ${name}. Give --recipe gpt, which learns text, or other --data`
        : `reads no field '${name}', which ${source} gives. If it reads text as '${other.name}', give --fields ${other.name}=${textField}`,
    );
  }
  const { spec } = input;
  if (input.dtype !== 'int32' || !isRow(spec))
    return refuse(
      `reads data.${name} as something other than a sequence of tokens. Make the field { shape: [LENGTH], dtype: 'int32' } in the recipe`,
    );
  const classes = 'classes' in spec ? spec.classes : undefined;
  if (classes !== undefined && classes < vocabulary)
    return refuse(
      `has a vocabulary of ${classes} tokens, but ${stored === undefined ? 'text without a tokenizer has 256, one for each byte value' : `${stored.path} has ${vocabulary}`}. Change data.${name}.classes in the recipe${stored === undefined ? '' : ', or --tokenizer'}`,
    );
  // Published models have room for some more tokens than their tokenizer has.
  if (stored === undefined && classes !== undefined && classes > 2 * vocabulary)
    return refuse(
      `has a vocabulary of ${classes} tokens, but text without a tokenizer has 256, one for each byte value. Give --tokenizer, such as that of GPT-2, hf:openai-community/gpt2`,
    );
  return spec.shape[0]!;
}
