/** Which requests go by way of a proxy, on servers of the test's own. */
import assert from 'node:assert/strict';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { after, beforeEach, describe, test } from 'node:test';
import { openNetwork } from './network.ts';

const listen = async (server: Server): Promise<string> => {
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  after(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
};

const site = await listen(createServer((_, response) => response.end('from the site')));
let asked: string[];
const proxyServer = createServer((request, response) => {
  asked.push(
    `${request.method} ${request.url} ${request.headers['proxy-authorization'] ?? ''}`.trim(),
  );
  response.end('from the proxy');
});
// For https, whose bytes a proxy passes on unread.
proxyServer.on('connect', (request, socket) => {
  asked.push(`CONNECT ${request.url}`);
  const [host, port] = site.split(':');
  const through = connect(Number(port), host, () => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
  through
    .on('error', () => socket.destroy())
    .pipe(socket)
    .on('error', () => through.destroy())
    .pipe(through);
});
const proxy = await listen(proxyServer);
beforeEach(() => void (asked = []));

async function answerOf(
  environment: Record<string, string>,
  address = `http://${site}`,
): Promise<string> {
  const response = await openNetwork(new URL(address), environment).fetch(`${address}/file`, {});
  return response.text();
}

describe('HTTP proxies', () => {
  test('uses HTTP_PROXY in either case, with optional scheme and password', async () => {
    assert.equal(await answerOf({}), 'from the site');
    for (const environment of [
      { HTTP_PROXY: `http://${proxy}` },
      { http_proxy: proxy },
      { Http_Proxy: proxy, http_proxy: '' },
      { HTTP_PROXY: `http://${proxy}/`, NO_PROXY: 'example.org,10.0.0.0/8,::1' },
    ])
      assert.equal(
        await answerOf(environment, 'http://hub.example'),
        'from the proxy',
        JSON.stringify(environment),
      );
    assert.deepEqual(asked, Array(4).fill('GET http://hub.example/file'));
    await answerOf({ HTTP_PROXY: `http://ada:secret@${proxy}` }, 'http://hub.example');
    assert.match(asked.at(-1)!, / Basic YWRhOnNlY3JldA==$/);
  });

  test('bypasses the proxy for hosts, ports and networks in NO_PROXY', async () => {
    for (const exception of [
      '127.0.0.1',
      site,
      'example.org, 127.0.0.1',
      '127.0.0.0/8',
      '*',
      'localhost,*',
    ])
      for (const name of ['NO_PROXY', 'no_proxy'])
        assert.equal(
          await answerOf({ HTTP_PROXY: proxy, [name]: exception }),
          'from the site',
          exception,
        );
    assert.deepEqual(asked, []);
  });

  test('https goes through a tunnel of HTTPS_PROXY', async () => {
    // What the tunnel leads to speaks no TLS.
    await assert.rejects(answerOf({ https_proxy: proxy }, 'https://hub.example'));
    assert.deepEqual(asked, ['CONNECT hub.example:443']);
  });

  test("hides a proxy's password and rejects an invalid proxy URL", () => {
    assert.equal(
      openNetwork(new URL('https://hub.example'), { HTTPS_PROXY: 'http://ada:secret@proxy:3128' })
        .proxy,
      'http://proxy:3128',
    );
    for (const value of ['ftp://ada:secret@proxy', 'http://ada:secret@'])
      assert.throws(() => openNetwork(new URL('https://hub.example'), { HTTPS_PROXY: value }), {
        code: 'usage',
        message:
          /^HTTPS_PROXY is not a valid proxy URL, such as http:\/\/proxy\.example\.org:3128\. Correct or unset/,
      });
  });
});
