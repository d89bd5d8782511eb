/** Tables, text and chats, whose readers still take the flags and guess while they read. */
import { z } from 'zod';
import { openChats as oldChats } from '../chats/chat-dataset.ts';
import { openTable as oldTable } from '../tables/table-dataset.ts';
import { openText as oldText } from '../text/text-dataset.ts';

export const tableSpecSchema = z.object({ kind: z.literal('table'), r: z.any() });
export const textSpecSchema = z.object({ kind: z.literal('text'), r: z.any() });
export const chatsSpecSchema = z.object({ kind: z.literal('chats'), r: z.any() });
export type TableRules = any;
export const currentTableRules: any = undefined;
export const tableRulesOf = (run: any): any => run;
const of = ({ table, fields, holdOut, groupBy, isPrivate, wanted }: any) => ({
  table,
  fields,
  holdOut,
  groupBy,
  isPrivate,
  wanted,
});
export const inferTable = async (f: any, r: any): Promise<any> => ({
  kind: 'table',
  r: { ...of(r), test: f.test, exampleAnswers: f.exampleAnswers },
});
export const inferText = async (_f: any, r: any): Promise<any> => ({ kind: 'text', r: of(r) });
export const inferChats = async (_f: any, r: any): Promise<any> => ({ kind: 'chats', r: of(r) });
const up = (s: any, understood: any) => ({ ...s, r: { ...s.r, understood } });
export const upgradeTable = async (u: any, f: any, r: any) => up(await inferTable(f, r), u);
export const upgradeText = async (u: any, f: any, r: any) => up(await inferText(f, r), u);
export const upgradeChats = async (u: any, f: any, r: any) => up(await inferChats(f, r), u);
export const openTable = (s: any, f: any, o: any) =>
  o.split === 'train' ? oldTable(f.train, s.r) : oldTable(f.test, { ...s.r, training: f.train });
export const openText = (s: any, f: any, o: any, p: any) => oldText(f, { ...s.r, ...o }, p);
export const openChats = (s: any, f: any, o: any, p: any) => oldChats(f, { ...s.r, ...o }, p);

export const withStoredDecisions = (spec: any, { reading, decisions }: any): any =>
  'r' in spec.reader && decisions.length > 0
    ? { ...spec, reader: up(spec.reader, { reading, decisions }) }
    : spec;
