/** Copies three groups of Google's Noto Emoji into the folders smileys, flags and animals: `node emoji-groups.mjs PATH/emoji.json FOLDER`. */
import { copyFileSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const [list, folder] = process.argv.slice(2);
const groups = { 'Smileys & Emotion': 'smileys', Flags: 'flags', 'Animals & Nature': 'animals' };
for (const { category, image, has_img_google: exists } of JSON.parse(readFileSync(list, 'utf8'))) {
  if (!exists || !(category in groups)) continue;
  mkdirSync(join(folder, groups[category]), { recursive: true });
  copyFileSync(join(dirname(list), 'img/google/64', image), join(folder, groups[category], image));
}
