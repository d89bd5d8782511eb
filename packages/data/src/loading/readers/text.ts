/** Text that is cut into windows of tokens. */
import { sha256OfFiles } from '../../common/file-identity.ts';
import { isTextTable } from '../../common/file-kinds.ts';
import { refuseData } from '../../common/refuse-data.ts';
import type { TextFiles, TextFormats, TextSpec } from '../../specs/text.ts';
import { inferFormats, inferText } from '../../text/infer-text.ts';
import { fieldIn, openText } from '../../text/text-dataset.ts';
import { type FoundSplits, splitOnDisk, textsOfSplit } from '../found.ts';
import { type Reader, readOptionsOf } from '../reader.ts';

export const textReader: Reader<TextSpec, FoundSplits> = {
  holdsOutByDefault: true,
  async infer(found, request) {
    if (request.isPrivate === true)
      refuseData(
        `--epsilon protects single samples, but the samples of ${request.path} are windows of one text, so a sentence is in many samples. Fine-tune on chats instead.`,
      );
    return inferText(textsOfSplit(found, 'train'), request);
  },
  withTestSplit: (spec, { found, spec: { fields } }, { encoding }) =>
    withTestFormats(spec, found, (texts) =>
      inferFormats(texts.paths, encoding, fieldIn(texts, fields).from),
    ),
  async open(spec, plan, opening) {
    const texts = textsOfSplit(plan.found, splitOnDisk(plan));
    return { ...(await openText(spec, texts, readOptionsOf(plan), opening)), paths: texts.paths };
  },
};

/** Adds to a spec the formats of the test split's own tables, unless it has them. */
export async function withTestFormats<Spec extends TextFormats>(
  spec: Spec,
  found: FoundSplits,
  infer: (texts: TextFiles) => Promise<TextFormats['formats']>,
): Promise<Spec> {
  const texts = textsOfSplit(found, 'test');
  if (!texts.isOfSplit || !texts.paths.some(isTextTable)) return spec;
  const sha256 = await sha256OfFiles(texts.paths);
  if (spec.test?.sha256 === sha256) return spec;
  return { ...spec, test: { sha256, formats: await infer(texts) } };
}
