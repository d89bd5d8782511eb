/** The settings of Amazon's command line that its client for JavaScript does not read. */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { LockstepError } from '@lockstep/shared';

const addressingStyles = ['auto', 'path', 'virtual'] as const;
/** Whether requests name the bucket in their path, or in the host name (`virtual`). */
export type AddressingStyle = (typeof addressingStyles)[number];

/** An empty variable counts as unset. */
const variable = (name: string): string | undefined => process.env[name] || undefined;

/** The region that the environment names, which overrides that of the profile. */
export const regionOfEnvironment = (): string | undefined =>
  variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION');

/** Throws `usage` for an unknown style. */
export async function readAddressingStyle(): Promise<AddressingStyle> {
  const path = (variable('AWS_CONFIG_FILE') ?? '~/.aws/config').replace(/^~(?=[/\\])/, () =>
    homedir(),
  );
  const text = await readFile(path, 'utf8').catch(() => '');
  const value =
    findS3Setting(text, variable('AWS_PROFILE') ?? 'default', 'addressing_style') ?? 'auto';
  const style = addressingStyles.find((each) => each === value);
  if (style !== undefined) return style;
  throw new LockstepError(
    'usage',
    `${path} has addressing_style = ${value}. Change that to one of ${addressingStyles.join(', ')}.`,
  );
}

/** A setting among the indented lines below `s3 =` in a profile of a config file. */
export function findS3Setting(text: string, profile: string, name: string): string | undefined {
  let isInProfile = false;
  /** The indentation of the line `s3 =`, while its block lasts. */
  let block: number | undefined;
  let found: string | undefined;
  for (const line of text.split(/\r?\n/).map((each) => each.replace(/(^|\s)[#;].*/, ''))) {
    const section = /^\s*\[\s*(?:profile\s+)?["']?(.*?)["']?\s*\]/.exec(line)?.[1];
    if (section !== undefined) [isInProfile, block] = [section === profile, undefined];
    const [, indent = '', key, value] = /^(\s*)(\w+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (!isInProfile || key === undefined) continue;
    if (block === undefined || indent.length <= block)
      block = key === 's3' ? indent.length : undefined;
    else if (key === name) found = value;
  }
  return found;
}
