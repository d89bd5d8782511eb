/** Chats and texts that are packed into rows, to fine-tune a language model. */
import { type FoundSplits, splitOnDisk, textsOfSplit } from '../loading/found.ts';
import { type Reader, readOptionsOf } from '../loading/reader.ts';
import { withTestFormats } from '../loading/readers/text.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import { inferFormats } from '../text/infer-text.ts';
import { openChats } from './chat-dataset.ts';
import { inferChats } from './infer-chats.ts';

export const chatReader: Reader<ChatsSpec, FoundSplits> = {
  holdsOutByDefault: true,
  infer: (found, request, { logLine }) =>
    inferChats(textsOfSplit(found, 'train'), request, logLine),
  withTestSplit: (spec, { found }, { encoding }) =>
    withTestFormats(spec, found, ({ paths }) => inferFormats(paths, encoding)),
  async open(spec, plan, opening) {
    const texts = textsOfSplit(plan.found, splitOnDisk(plan));
    return { ...(await openChats(spec, texts, readOptionsOf(plan), opening)), paths: texts.paths };
  },
};
