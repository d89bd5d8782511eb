// The reference of the commands: their --help, which is made from the option tables, as Markdown.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { root } from './contents.mjs';

/** For a path that the help shows as it is on this machine. */
const local = join(root, '.native');

/** The help of a worker's option that has no meaning of its own. */
const refersToCoordinator = /^With --data: the coordinator's --/;

function helpOf(folder, program, ...args) {
  const file = join(root, 'packages', folder, 'bin', `${program}.js`);
  const text = execFileSync(process.execPath, [file, ...args], {
    cwd: root,
    encoding: 'utf8',
    timeout: 60_000,
  });
  return text.trim().replaceAll(local, '.native').replaceAll('npx --yes=false ', '');
}

/**
 * Splits the lines below a title into labels and their texts. A text goes on in lines that are
 * indented further.
 */
const rowsOf = (lines) =>
  lines.split(/\n(?= {2}\S)/).map((row) => {
    const [label, ...text] = row.trim().split(/\s{2,}/);
    // A placeholder that does not fit beside its flag stands on the first line of the text.
    return /^(\S+[|=]\S+|[A-Z][A-Z,.:[\]]*)$/.test(text[0])
      ? [`${label} ${text[0]}`, text.slice(1).join(' ')]
      : [label, text.join(' ')];
  });

const prose = (text) =>
  text
    .replace(/[<|*_[]/g, '\\$&')
    .replace(/`[^`]*`|(?<![\w-])--[a-z][a-z-]*/g, (code) =>
      code.startsWith('`') ? code : `\`${code}\``,
    );

function tableOf(name, title, rows) {
  const lines = rows.map(
    ([label, text]) => `| \`${label.replaceAll('|', '\\|')}\` | ${prose(text)} |`,
  );
  const heading =
    name === 'coordinator' ? `### ${title}\n\n| argument | meaning |` : `| ${title} | meaning |`;
  return `${heading}\n|---|---|\n${lines.join('\n')}`;
}

/**
 * `explained` maps each row of the earlier commands to the first that has it. A later command only
 * names such an option, and adds its own.
 */
function markdownOf(name, help, explained) {
  const [options] = help.split('\n\nExamples:\n');
  const [usage, ...blocks] = options.split('\n\n');
  const parts = blocks.map((block) => {
    const [, title, lines] = /^(\S.*):\n( {2}[^]*)$/.exec(block) ?? [];
    // Where lines break depends on the length of this machine's paths.
    if (lines === undefined) return prose(block.replaceAll('\n', ' '));
    if (title === 'Help') return '';
    const rows = rowsOf(lines);
    for (const row of rows)
      if (!explained.has(row.join()))
        explained.set(row.join(), refersToCoordinator.test(row[1]) ? 'coordinator' : name);
    const rowsFrom = (command) => rows.filter((row) => explained.get(row.join()) === command);
    const links = [...new Set(explained.values())]
      .filter((command) => command !== name && rowsFrom(command).length > 0)
      .map((command) => {
        const flags = rowsFrom(command).map(([label]) => `\`${label.split(' ')[0]}\``);
        return `As for [${command}](#${command.replace(' ', '-')}): ${flags.join(', ')}.`;
      });
    return [tableOf(name, title, rowsFrom(name)), ...links].join('\n\n');
  });
  return [
    `## ${name}`,
    `    ${usage.replace('Usage: ', '')}`,
    ...parts.filter((part) => part !== ''),
  ].join('\n\n');
}

/** The table of commands keeps those without a section, and links to the others. */
function linkToSections(text, names) {
  const rows = new RegExp(`^\\| \`(?:${names.join('|')})\` \\|.*\\n`, 'gm');
  const links = names.map((name) => `[${name}](#coordinator-${name})`).join(', ');
  return text
    .replace(rows, '')
    .replace(
      '### Commands\n\n',
      `$&These have sections below: ${links}. The others take the options of training:\n\n`,
    );
}

export function cliReference() {
  const main = helpOf('coordinator', 'coordinator', '--help', 'all');
  const commands = rowsOf(/^Commands:\n([^]*?)\n\n/m.exec(main)[1])
    .map(([name]) => [name, helpOf('coordinator', 'coordinator', name, '--help', 'all')])
    // Some have the options of training.
    .filter(([, help]) => help !== main);
  const explained = new Map();
  return [
    '`--help` prints the usual options of a command, with examples, and `--help all` those below. [Commands](cli.md) has the common tasks.',
    linkToSections(
      markdownOf('coordinator', main, explained),
      commands.map(([name]) => name),
    ),
    markdownOf('worker', helpOf('worker', 'worker', '--help', 'all'), explained),
    ...commands.map(([name, help]) => markdownOf(`coordinator ${name}`, help, explained)),
    markdownOf('lockstep-native', helpOf('tensorflow', 'lockstep-native', '--help'), explained),
  ].join('\n\n');
}
