/** Routes of the live page: the page itself, its events, images and texts. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { playableTypes } from '@lockstep/outputs/core';
import { sha256 } from '@lockstep/shared';
import { type Answer, plain, type Routes } from '../http/routes.ts';
import type { LiveFeed } from './live-feed.ts';
import { gridFolders } from './run-files.ts';
import type { RunView } from './run-view.ts';
import { packageFile } from '../../storage/disk/package-file.ts';

/** Folder where the build puts the live page. */
const built = packageFile('dist/reporting/page');
const maximumShownBytes = 64 * 1024 * 1024;
/**
 * HTTP headers that let browsers keep a file, for addresses that have a hash of the content, or the
 * run's id and the time at which its coordinator started.
 */
const keep = { 'cache-control': 'private, max-age=86400, immutable' };

export function pageRoutes(runs: readonly RunView[], feed: LiveFeed): Routes {
  return {
    '/': { about: 'the live page, for a browser', answer: page },
    '/page.js': {
      about: 'its program',
      answer: () => asset('page.js', 'text/javascript; charset=utf-8'),
    },
    '/page.css': { about: 'its style', answer: () => asset('page.css', 'text/css; charset=utf-8') },
    '/icon.svg': { about: 'its icon', answer: () => asset('icon.svg', 'image/svg+xml') },
    '/events': { about: 'what it shows, as server-sent events', stream: feed.connect },
    '/grids/': {
      about: `images: ${kinds.images.example}`,
      answer: (path) => sample(runs, path, 'images'),
    },
    '/texts/': {
      about: `texts: ${kinds.texts.example}`,
      answer: (path) => sample(runs, path, 'texts'),
    },
  };
}

async function page(): Promise<Answer> {
  const [html, js, css] = await Promise.all(
    ['page.html', 'page.js', 'page.css'].map((name) => readFile(join(built, name), 'utf8')),
  );
  const hash = (text: string) => sha256(new TextEncoder().encode(text)).slice(0, 16);
  const body = html!
    .replace('page.js', `page.js?${hash(js!)}`)
    .replace('page.css', `page.css?${hash(css!)}`);
  return { code: 200, type: 'text/html; charset=utf-8', body };
}

async function asset(name: string, type: string): Promise<Answer> {
  return { code: 200, type, body: await readFile(join(built, name), 'utf8'), headers: keep };
}

const mediaTypes: Readonly<Record<string, string>> = {
  png: 'image/png',
  ...playableTypes,
  txt: 'text/plain; charset=utf-8',
};

const gridEndings = ['png', ...Object.keys(playableTypes)];

const kinds = {
  images: {
    path: new RegExp(String.raw`^/grids/(\d{1,4})/(step-\d{6,15}\.(${gridEndings.join('|')}))$`),
    example: '/grids/0/step-000250.png',
    folders: gridFolders,
  },
  texts: {
    path: /^\/texts\/(\d{1,4})\/(step-\d{6,15}\.(txt))$/,
    example: '/texts/0/step-000250.txt',
    folders: ['texts'],
  },
} as const;

/**
 * Answers a request for an image or text that the model made. Only file names of the expected form
 * are looked up on the disk.
 */
async function sample(
  runs: readonly RunView[],
  asked: string,
  what: keyof typeof kinds,
): Promise<Answer> {
  const { path, example, folders } = kinds[what];
  const [, index = '', name = '', ending = ''] = path.exec(asked) ?? [];
  const run = index === '' ? undefined : runs[Number(index)];
  if (run === undefined)
    return plain(404, `there are no such ${what}; an address looks like ${example}`);
  for (const folder of folders) {
    const file = join(run.path, folder, name);
    const { size } = (await stat(file).catch(() => undefined)) ?? {};
    if (size === undefined) continue;
    if (size > maximumShownBytes) return plain(404, `this file is too big for ${what}`);
    const body = await readFile(file).catch(() => undefined);
    if (body !== undefined) return { code: 200, type: mediaTypes[ending]!, body, headers: keep };
  }
  return plain(404, `there are no ${what} of this step`);
}
