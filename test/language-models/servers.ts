/** Ollama and llama.cpp's server, each on a free port of loopback until the test ends. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { afterwards, eventually, type Program, temporaryDirectory } from '../support/harness.ts';
import { freePort } from '../support/processes.ts';

/** Posts JSON to a path, and resolves with the answer. */
export type Ask = <T>(path: string, body: object) => Promise<T>;

export const isOnPath = (program: string): boolean =>
  spawnSync(program, ['--help'], { timeout: 120_000 }).status === 0;

async function serve(
  t: TestContext,
  port: number,
  [program, ...args]: readonly string[],
  health: string,
  env = process.env,
): Promise<Ask> {
  const child = spawn(program!, args, { env, stdio: 'ignore' });
  const closed = once(child, 'close');
  afterwards(t, async () => void (child.kill(), await closed));
  const request = (path: string, init = {}): Promise<Response> =>
    fetch(`http://127.0.0.1:${port}/${path}`, { ...init, signal: AbortSignal.timeout(300_000) });
  const running = { child, command: program, output: () => '' } as Program;
  await eventually(
    running,
    'answer',
    async () => (await request(health).catch(() => undefined))?.ok,
  );
  return async <T>(path: string, body: object) => {
    const response = await request(path, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'Content-Type': 'application/json' },
    });
    if (!response.ok) throw new Error(`${program}: ${await response.text()}`);
    return (await response.json()) as T;
  };
}

export async function serveLlamaCpp(t: TestContext, gguf: string): Promise<Ask> {
  const port = await freePort();
  return serve(
    t,
    port,
    [
      'llama-server',
      '-m',
      gguf,
      '--host',
      '127.0.0.1',
      '--port',
      String(port),
      '-t',
      '1',
      '-np',
      '1',
    ],
    'health',
  );
}

export async function serveOllama(
  t: TestContext,
): Promise<{ readonly ask: Ask; create(name: string, modelfile: string): Promise<unknown> }> {
  const port = await freePort();
  const env = {
    ...process.env,
    HOME: await temporaryDirectory(t),
    OLLAMA_HOST: `127.0.0.1:${port}`,
    OLLAMA_NO_CLOUD: '1',
  };
  return {
    ask: await serve(t, port, ['ollama', 'serve'], 'api/version', env),
    create: (name, modelfile) =>
      promisify(execFile)('ollama', ['create', name, '-f', modelfile], { env, timeout: 300_000 }),
  };
}
