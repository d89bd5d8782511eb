/**
 * Google's Noto Emoji as pictures with captions, for `coordinator --spawn --data emoji`:
 *
 *     npm install --no-save emoji-datasource-google@16.0.0
 *     node examples/emoji.mjs emoji
 *
 * The test split has captions that a model has to put together by itself: each of their words is in at least three others, and none of them is
 * in the training split.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const heldOutCount = 64;
const [folder = 'emoji'] = process.argv.slice(2);
const list = createRequire(import.meta.url).resolve('emoji-datasource-google/emoji.json');
const emoji = JSON.parse(readFileSync(list, 'utf8'))
  .filter((each) => each.has_img_google)
  .map(({ name, image }) => ({ image, caption: name.toLowerCase(), words: new Set(name.toLowerCase().match(/[\p{L}\p{N}]+/gu)) }));

const uses = new Map();
for (const { words } of emoji) for (const word of words) uses.set(word, (uses.get(word) ?? 0) + 1);
const combined = emoji.filter(({ words }) => words.size > 1 && [...words].every((word) => uses.get(word) > 3));
// From all over the list, since neighbours are alike.
const heldOut = new Set(
  Array.from({ length: heldOutCount }, (_, index) => combined[Math.floor(((index + 0.5) * combined.length) / heldOutCount)]),
);

for (const split of ['train', 'test']) {
  const own = emoji.filter((each) => heldOut.has(each) === (split === 'test'));
  mkdirSync(join(folder, split), { recursive: true });
  for (const { image } of own) copyFileSync(join(dirname(list), 'img/google/64', image), join(folder, split, image));
  const rows = own.map(({ image, caption }) => `${image},"${caption}"`);
  writeFileSync(join(folder, split, 'metadata.csv'), ['file_name,text', ...rows, ''].join('\n'));
  console.log(`${own.length} images in ${join(folder, split)}`);
}
