/**
 * Where pip would look for wheels: its settings are how a company's mirror is usually named. pip
 * itself is not needed.
 */
import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { decodeText, parseUrl } from '@lockstep/shared';
import { Failure } from './failure.ts';

export interface PipSettings {
  /** `find-links`: folders with wheels, or pages with links to them. */
  readonly links: readonly URL[];
  /**
   * `index-url` and `extra-index-url`, which have a page for each project (PEP 503). None with
   * `no-index`.
   */
  readonly indexes: readonly URL[];
  readonly proxy: string | undefined;
  /** `cert`: the file of the certificates to trust. */
  readonly certificates: string | undefined;
}

const pypi = 'https://pypi.org/simple';
/** The sections of a file that hold for downloads. Later ones win. */
const sections = ['global', 'install', 'download'];

export function readPipSettings(environment: NodeJS.ProcessEnv): PipSettings {
  const filed = new Map(configFiles(environment).flatMap((path) => [...parseConfig(textOf(path))]));
  const valueOf = (name: string): string | undefined =>
    environment[`PIP_${name.toUpperCase().replaceAll('-', '_')}`]?.trim() ||
    sections.map((section) => filed.get(`${section}.${name}`)).findLast(Boolean);
  const placesOf = (name: string, fallback = ''): URL[] =>
    (valueOf(name) ?? fallback)
      .split(/\s+/)
      .filter(Boolean)
      .map((location) => urlOf(location, name));
  const hasNoIndex = /^(1|true|yes|on)$/i.test(valueOf('no-index') ?? '');
  return {
    links: placesOf('find-links'),
    indexes: hasNoIndex ? [] : [...placesOf('index-url', pypi), ...placesOf('extra-index-url')],
    proxy: valueOf('proxy'),
    certificates: valueOf('cert') ?? (environment['REQUESTS_CA_BUNDLE'] || undefined),
  };
}

/**
 * pip's files on all systems: the machine's, the user's, the virtual environment's, and the named
 * one. Later ones win.
 */
function configFiles({ PIP_CONFIG_FILE: named, ...environment }: NodeJS.ProcessEnv): string[] {
  if (named === '/dev/null' || named === 'nul') return [];
  const home = environment['HOME'] ?? homedir();
  const below = (folder: string | undefined, ...names: string[]): string[] =>
    folder ? names.map((name) => join(folder, name)) : [];
  return [
    ...(environment['XDG_CONFIG_DIRS'] ?? '/etc/xdg')
      .split(':')
      .flatMap((folder) => below(folder, 'pip/pip.conf')),
    '/etc/pip.conf',
    '/Library/Application Support/pip/pip.conf',
    ...below(environment['PROGRAMDATA'] ?? environment['ProgramData'], 'pip/pip.ini'),
    ...below(home, '.pip/pip.conf', 'pip/pip.ini'),
    ...below(environment['XDG_CONFIG_HOME'] || join(home, '.config'), 'pip/pip.conf'),
    ...below(home, 'Library/Application Support/pip/pip.conf'),
    ...below(environment['APPDATA'], 'pip/pip.ini'),
    ...below(environment['VIRTUAL_ENV'], 'pip.conf', 'pip.ini'),
    ...(named ? [named] : []),
  ];
}

function textOf(path: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch {
    return '';
  }
}

/** The values of an INI file, by `section.name`. An indented line continues the value above it. */
function parseConfig(text: string): Map<string, string> {
  const values = new Map<string, string>();
  let section = '';
  let key = '';
  let keyIndent = Infinity;
  for (const line of text.split(/\r?\n/).filter((each) => !/^\s*([#;]|$)/.test(each))) {
    const indent = line.search(/\S/);
    const heading = /^\s*\[(.+)\]/.exec(line)?.[1];
    const [, name, value = ''] = /^\s*([\w-]+)\s*[=:](.*)/.exec(line) ?? [];
    if (indent > keyIndent) values.set(key, `${values.get(key)} ${line.trim()}`.trim());
    else if (heading !== undefined) [section, keyIndent] = [heading, Infinity];
    else if (name !== undefined) {
      [key, keyIndent] = [`${section}.${name.toLowerCase().replaceAll('_', '-')}`, indent];
      values.set(key, value.trim());
    }
  }
  return values;
}

function urlOf(location: string, setting: string): URL {
  const isUrl = /^(https?|file):/i.test(location);
  const url = isUrl ? parseUrl(location) : undefined;
  if (url !== undefined) return url;
  // Errors show a path whole, so an address with a password must not be taken for one.
  if (!isUrl && !/^[^/\\:]{2,}:.*@/.test(location))
    return pathToFileURL(location.replace(/^~(?=[/\\])/, homedir()));
  throw new Failure(
    `pip's setting ${setting} is not a valid URL; correct it, in pip's files or in the environment.`,
  );
}
