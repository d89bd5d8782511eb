/**
 * A hub for tests, on loopback. It answers as huggingface.co does: small files by a redirect within
 * it, weights by one to a CDN.
 */
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';

export type Files = Readonly<Record<string, string | Uint8Array>>;

export interface MockHub {
  /** For this process or another: the hub's address, and caches that are empty at first. */
  readonly environment: Readonly<Record<'HF_ENDPOINT' | 'HF_HOME' | 'XDG_CACHE_HOME', string>>;
  /**
   * Every request so far, as 'GET config.json', with its range if it has one. Those to the CDN
   * begin with 'CDN'.
   */
  readonly requests: string[];
  /** Makes a commit, and moves a branch to it. Returns the commit. */
  publish(name: string, files: Files, branch?: string, gitHash?: 'sha1' | 'sha256'): string;
  /** Sees each request first, with its line in `requests`. Returns true if it has answered. */
  intercept: (line: string, response: ServerResponse, request: IncomingMessage) => boolean;
}

const digest = (kind: string, ...parts: (string | Uint8Array)[]): string =>
  parts.reduce((hash, part) => hash.update(part), createHash(kind)).digest('hex');

/** Starts a hub that has `models`, by OWNER/NAME, until the test ends. */
export async function startMockHub(
  t: TestContext,
  models: Readonly<Record<string, Files>> = {},
): Promise<MockHub> {
  const revisions = new Map<string, { readonly commit: string; readonly files: Files }>();
  const answer = (isCdn: boolean, request: IncomingMessage, response: ServerResponse): unknown => {
    const [, name, kind, revision = '', file = ''] =
      /([^/]+\/[^/]+)\/(resolve|stored)\/([^/]+)\/(.+)$/.exec(request.url!) ?? [];
    const { range } = request.headers;
    const line = `${isCdn ? 'CDN' : request.method} ${file}${range === undefined ? '' : ` ${range}`}`;
    if (isCdn || kind === 'resolve') hub.requests.push(line);
    if (hub.intercept(line, response, request)) return;
    const { commit, files } = revisions.get(`${name}@${decodeURIComponent(revision)}`) ?? {};
    if (commit === undefined)
      return (
        revisions.has(`${name}@main`)
          ? response.writeHead(404, { 'x-error-code': 'RevisionNotFound' })
          : response.writeHead(401)
      ).end();
    const content = files![decodeURIComponent(file)];
    if (content === undefined)
      return response
        .writeHead(404, { 'x-error-code': 'EntryNotFound', 'x-repo-commit': commit })
        .end();
    const bytes = Buffer.from(content);
    if (kind === 'resolve') {
      const isLarge = file.endsWith('.safetensors');
      const hash = isLarge
        ? digest('sha256', bytes)
        : digest(commit.length === 64 ? 'sha256' : 'sha1', `blob ${bytes.length}\0`, bytes);
      const headers = {
        location: `${isLarge ? cdn : ''}/${name}/stored/${commit}/${file}`,
        'x-repo-commit': commit,
        'x-linked-etag': `"${hash}"`,
      };
      return response
        .writeHead(isLarge ? 302 : 307, {
          ...headers,
          ...(isLarge ? { 'x-linked-size': bytes.length } : {}),
        })
        .end();
    }
    const start = Number(/^bytes=(\d+)-$/.exec(range ?? '')?.[1] ?? 0);
    const part =
      start === 0 ? {} : { 'content-range': `bytes ${start}-${bytes.length - 1}/${bytes.length}` };
    return response
      .writeHead(start === 0 ? 200 : 206, { 'content-length': bytes.length - start, ...part })
      .end(bytes.subarray(start));
  };
  const cdn = await serve(t, (request, response) => answer(true, request, response));
  const endpoint = await serve(t, (request, response) => answer(false, request, response));
  const caches = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  t.after(() => rmSync(caches, { recursive: true, force: true }));
  const hub: MockHub = {
    environment: { HF_ENDPOINT: endpoint, HF_HOME: join(caches, 'hf'), XDG_CACHE_HOME: caches },
    requests: [],
    publish(name, files, branch = 'main', gitHash = 'sha1') {
      const commit = digest(gitHash, ...Object.entries(files).flat());
      for (const revision of [branch, commit])
        revisions.set(`${name}@${revision}`, { commit, files });
      return commit;
    },
    intercept: () => false,
  };
  for (const [name, files] of Object.entries(models)) hub.publish(name, files);
  return hub;
}

/** Serves on loopback until the test ends. Resolves with the address. */
export async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/**
 * Starts a hub, and has this process use it, without the tokens and proxies of its environment,
 * until the test ends.
 */
export async function useMockHub(t: TestContext, models: Readonly<Record<string, Files>> = {}) {
  const hub = await startMockHub(t, models);
  const isSetting = (name: string): boolean =>
    /^(HF_|HUGGING|TRANSFORMERS_|XDG_CACHE_HOME$)|_proxy$/i.test(name);
  const replace = (settings: object): void => {
    for (const name of Object.keys(process.env).filter(isSetting)) delete process.env[name];
    Object.assign(process.env, settings);
  };
  const before = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => isSetting(name)),
  );
  t.after(() => replace(before));
  replace(hub.environment);
  return Object.assign(hub, {
    /**
     * Forgets requests and interceptions. The hub gets another address, so this process knows only
     * what is in the cache.
     */
    asAnotherProcess(): void {
      process.env['HF_ENDPOINT'] += '/again';
      hub.requests.length = 0;
      hub.intercept = () => false;
    },
  });
}
