/** What people typed, as a part of the name of the samples' directory. */
import { parse } from 'node:path';

export const inName = (text: string, most = 64): string =>
  text.slice(0, most).replaceAll(/[^\p{L}\p{N}-]/gu, '-');
export const stemInName = (path: string): string => inName(parse(path).name, 32);
