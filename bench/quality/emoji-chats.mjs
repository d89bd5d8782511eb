// Writes train.jsonl and test.jsonl: chats that ask for the group of an emoji by its name.
//   node bench/quality/emoji-chats.mjs PATH/emoji.json FOLDER      (emoji.json is in the npm package emoji-datasource 16.0.0)
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [source, folder] = process.argv.slice(2);
const hashOf = ({ name }) => createHash('sha256').update(name).digest('hex');
const all = JSON.parse(readFileSync(source, 'utf8')).filter(
  ({ category }) => category !== 'Component',
);
const emoji = all.map(({ name, category }) => ({
  name: name.toLowerCase(),
  group: category.split(' ')[0],
}));
const groups = [...new Set(emoji.map(({ group }) => group))].toSorted((left, right) =>
  left < right ? -1 : 1,
);
const system = `Answer with the emoji's group: ${groups.join(', ')}.`;
const lines = emoji
  .toSorted((left, right) => (hashOf(left) < hashOf(right) ? -1 : 1))
  .map(({ name, group }) => `${JSON.stringify({ system, prompt: name, completion: group })}\n`);
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, 'test.jsonl'), lines.slice(0, 100).join(''));
writeFileSync(join(folder, 'train.jsonl'), lines.slice(100, 300).join(''));
