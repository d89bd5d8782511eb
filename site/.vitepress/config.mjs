import { defineConfig } from 'vitepress';
import { sidebar } from '../contents.mjs';

/** Anchors are those of GitHub, so that one link serves in both places. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replace(/\s/g, '-');

/**
 * Indented blocks are commands: they get colours and a button to copy them. Braces in code are no
 * templates of Vue.
 */
function asOnGitHub(markdown) {
  markdown.core.ruler.push('commands', ({ tokens }) => {
    for (const token of tokens) {
      if (token.type === 'code_block') Object.assign(token, { type: 'fence', info: 'sh' });
      for (const child of token.children ?? [])
        if (child.type === 'code_inline') child.attrSet('v-pre', '');
    }
  });
}

const base = `${process.env.SITE_BASE ?? ''}/`;

export default defineConfig({
  title: 'Lockstep',
  description:
    'Data-parallel training for TensorFlow.js, with the same weights for any number of workers',
  base,
  head: [['link', { rel: 'icon', href: `${base}icon.svg` }]],
  srcDir: 'pages',
  outDir: 'dist',
  ignoreDeadLinks: [/\/\/localhost:/, /\/files\//],
  markdown: { anchor: { slugify }, config: asOnGitHub },
  themeConfig: {
    sidebar: sidebar(),
    search: {
      provider: 'local',
      options: { miniSearch: { searchOptions: { combineWith: 'AND' } } },
    },
    outline: [2, 3],
  },
});
