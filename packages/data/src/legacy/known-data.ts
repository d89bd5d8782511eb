/** What a run of any release says about its tables and chats, without their files or readers. */
import { z } from 'zod';
import type { TableRules } from '../rows/infer-rules.ts';
import { type ChatRules, type KnownChats, rulesSchema } from '../specs/chats.ts';
import { tableLayout } from '../specs/rows.ts';
import type { KnownTable } from '../specs/tables.ts';
import { tableSchema } from '../specs/table-schema.ts';
import { type FormerRun, keeps, storedValue } from './former-rules.ts';
import type { StoredData } from './stored-data.ts';

export function tableRulesOf(run: StoredData | undefined): TableRules {
  return {
    findsTablesInText: !keeps(run, 'missesTablesInText'),
    findsSpaces: !keeps(run, 'missesSpaces'),
    findsNumberedNames: !keeps(run, 'takesNamesForData'),
    findsSparseUnits: !keeps(run, 'missesSparseUnits'),
    findsRepeatedWords: !keeps(run, 'takesWordsForNames'),
    keepsRowsWhole: !keeps(run, 'cutsRows'),
    // Runs of 0.9.0 have the edition of new runs, and differ from them by having no spec.
    findsLongRows: run === undefined || run.spec !== undefined,
    checksPixelNames: !keeps(run, 'takesAllForPixels'),
    findsLastLabel: !keeps(run, 'missesLastLabel'),
    readsPixelNames: run === undefined || run.spec !== undefined,
    stripsUnits: !keeps(run, 'takesUnitsForWords'),
    findsCodes: !keeps(run, 'roundsCodes'),
    dropsTotals: !keeps(run, 'learnsTotals'),
    holdsOutLatest: run === undefined || run.spec !== undefined,
  };
}

/** What a run of any release knows of its table without the files. Empty for other data. */
export function knownTableOf(run: StoredData | undefined): KnownTable {
  const reader = run?.spec?.reader;
  if (reader?.kind === 'pixel-table') return { ...reader, pixels: run?.spec?.pixels?.[0] };
  if (reader !== undefined) return reader.kind === 'table' ? reader : {};
  return {
    schema: storedValue(run, 'columns', tableSchema),
    layout: storedValue(run, 'table layout', tableLayout),
    isLabelLast: run?.decisions.some(({ topic }) => topic === 'pixel label'),
  };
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
