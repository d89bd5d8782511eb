import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { fileURLToPath } from 'node:url';
import { withoutPasswords } from './passwords.ts';

const position = /(file:\/\/[^\s()]+\.m?js):(\d+):(\d+)/g;

/** The stack of an error, with files and lines of the sources in place of a bundle's. */
export function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return withoutPasswords(String(error));
  const maps = new Map<string, SourceMap | undefined>();
  return withoutPasswords(error.stack ?? error.message).replaceAll(
    position,
    (found, url: string, line: string, column: string) => {
      if (!maps.has(url)) maps.set(url, mapOf(url));
      const origin = maps.get(url)?.findOrigin(Number(line), Number(column));
      if (origin === undefined || !('fileName' in origin)) return found;
      return `${new URL(origin.fileName, url).href}:${origin.lineNumber}:${origin.columnNumber}`;
    },
  );
}

function mapOf(url: string): SourceMap | undefined {
  try {
    return new SourceMap(
      JSON.parse(readFileSync(fileURLToPath(`${url}.map`), 'utf8')) as ConstructorParameters<
        typeof SourceMap
      >[0],
    );
  } catch {
    return undefined;
  }
}
