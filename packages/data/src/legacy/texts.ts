/** Makes the spec of texts or chats from what a former release has stored, and its rules. */
import { z } from 'zod';
import { inferChats } from '../chats/infer-chats.ts';
import { type ChatRules, rulesSchema } from '../chats/rules.ts';
import type { ChatsSpec, KnownChats } from '../chats/spec.ts';
import type { DataRequest } from '../common/data-request.ts';
import { currentTableRules } from '../tables/infer-rules.ts';
import { inferText } from '../text/infer-text.ts';
import type { TextFiles, TextSpec } from '../text/spec.ts';
import { type FormerRun, keeps, storedValue } from './former-rules.ts';
import { asStored, type StoredData } from './stored-data.ts';
import { tableRulesOf } from './tables.ts';

export async function upgradeText(
  run: FormerRun,
  files: TextFiles,
  request: DataRequest,
): Promise<TextSpec> {
  const spec = await inferText(files, request, tableRulesOf(run));
  return { ...spec, endsTextAtMark: !keeps(run, 'spellsEndOfText') };
}

const storedChats = z.object({ system: z.string().optional(), rules: rulesSchema.optional() });

/** A rule that the run has not stored is off. */
export function chatRulesOf(run: FormerRun): ChatRules {
  const rules = storedValue(run, 'chats', storedChats)?.rules ?? rulesSchema.parse({});
  return { ...rules, skipsDisliked: !keeps(run, 'learnsDislikedChats') };
}

/** What a run of any release knows of its chats without their files. Empty for other data. */
export function knownChatsOf(run: StoredData): KnownChats {
  if (run.spec !== undefined) return run.spec.reader.kind === 'chats' ? run.spec.reader : {};
  const has = (wanted: string): boolean => run.decisions.some(({ topic }) => topic === wanted);
  return {
    system: storedValue(run, 'chats', storedChats)?.system,
    hasCallsAsText: has('chats: tool calls as text'),
    hasReasoningInTags: has('chats: reasoning in tags'),
  };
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
