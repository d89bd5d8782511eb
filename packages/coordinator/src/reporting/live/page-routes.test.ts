import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LiveFeed } from './live-feed.ts';
import { pageRoutes } from './page-routes.ts';

const browser = {
  asked: undefined,
  query: new URLSearchParams(),
  connection: 'one',
  isPrometheus: false,
};

test('the live page uses only relative URLs, so it works below a proxy path', async () => {
  const routes = pageRoutes([], { connect: () => true } as unknown as LiveFeed);
  const textOf = async (path: string): Promise<string> =>
    String((await routes[path]!.answer!(path, browser)).body);
  const html = await textOf('/');
  const addresses = [...html.matchAll(/(?:href|src)="([^"]+)"/g)].map(([, address]) => address!);
  assert.equal(addresses.length, 3);
  for (const address of addresses) {
    const { pathname } = new URL(address, 'https://hub.example.org/user/ada/');
    assert.ok(routes[pathname.replace('/user/ada', '')] !== undefined, address);
  }
  assert.doesNotMatch(await textOf('/page.js'), /["'`]\/(events|grids|texts)/);
});
