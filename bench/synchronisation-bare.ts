/**
 * What zeromq.js alone takes for the bytes of `synchronisation.ts`: the floor under Lockstep's
 * inline carrier. A hub gives one frame of the weights' size to N workers, each gives one of the
 * gradient's size back. Nothing is added, checked or kept: the frames are let go.
 *
 * Both sides are in this file: forked by `forkFile` it is the hub, which forks it again as its
 * workers.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { Dealer, Router } from 'zeromq';
import type { Answer, Request } from './synchronisation-hub.ts';

async function hub(workers: number, bytes: number): Promise<void> {
  const router = new Router({ mandatory: true, sendHighWaterMark: 0, receiveHighWaterMark: 0 });
  await router.bind('tcp://127.0.0.1:*');
  const children = Array.from({ length: workers }, (): ChildProcess => {
    const child = fork(fileURLToPath(import.meta.url), [
      'worker',
      router.lastEndpoint!,
      String(bytes),
    ]);
    return child.once('exit', (code) => {
      throw new Error(`a worker ended with ${code}`);
    });
  });
  process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));
  const peers: Buffer[] = [];
  while (peers.length < workers) peers.push((await router.receive())[0]!);
  const weights = Buffer.alloc(bytes, 1);
  process.on('message', ({ rounds }: Request) => void measure(rounds));

  async function measure(rounds: number): Promise<void> {
    const start = performance.now();
    for (let count = 0; count < rounds; count += 1) {
      await Promise.all(peers.map((peer) => router.send([peer, weights])));
      for (let missing = workers; missing > 0; missing -= 1) {
        const gradient = (await router.receive())[1]!;
        if (gradient.byteLength !== bytes)
          throw new Error('a gradient is not whole: nothing was measured');
      }
    }
    process.send!({ seconds: (performance.now() - start) / 1000 } satisfies Answer);
  }
}

async function worker(endpoint: string, bytes: number): Promise<void> {
  const dealer = new Dealer({ sendHighWaterMark: 0, receiveHighWaterMark: 0 });
  dealer.connect(endpoint);
  const gradient = Buffer.alloc(bytes, 2);
  await dealer.send(Buffer.alloc(0));
  for await (const [weights] of dealer) {
    if (weights!.byteLength !== bytes) throw new Error('the weights are not whole');
    await dealer.send(gradient);
  }
}

process.once('disconnect', () => process.exit(0));
const [role, place, bytes] = process.argv.slice(2);
await (role === 'worker' ? worker(place!, Number(bytes)) : hub(Number(place), Number(bytes)));
