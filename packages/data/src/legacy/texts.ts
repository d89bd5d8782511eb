/** Makes the spec of texts or chats from what a former release has stored, and its rules. */
import { inferChats } from '../chats/infer-chats.ts';
import type { DataRequest } from '../common/data-request.ts';
import { currentTableRules } from '../rows/infer-rules.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import type { TextFiles, TextSpec } from '../specs/text.ts';
import { inferText } from '../text/infer-text.ts';
import { type FormerRun, keeps } from './former-rules.ts';
import { chatRulesOf, knownChatsOf, tableRulesOf } from './known-data.ts';
import { asStored } from './stored-data.ts';

export async function upgradeText(
  run: FormerRun,
  files: TextFiles,
  request: DataRequest,
): Promise<TextSpec> {
  const spec = await inferText(files, request, tableRulesOf(run));
  return { ...spec, endsTextAtMark: !keeps(run, 'spellsEndOfText') };
}

export async function upgradeChats(
  run: FormerRun,
  files: TextFiles,
  request: DataRequest,
  logLine?: (sentence: string) => void,
): Promise<ChatsSpec> {
  const tableRules = { ...currentTableRules, findsLongRows: false };
  const spec = await inferChats(
    files,
    asStored(run, request),
    logLine,
    chatRulesOf(run),
    tableRules,
  );
  return { ...spec, ...knownChatsOf(run) };
}
