/**
 * What zeromq.js alone takes to all-reduce among hosts: the floor under a mesh. Each of N workers
 * sends its N-th of a flat to every other one, as it would with gradients, and once more, as with
 * their sums. Nothing is added, checked or kept.
 *
 * Runs on each host, forked by `forkFile`.
 */
import { free } from '@lockstep/shared';
import { Pull, Push } from 'zeromq';
import type { Answer, Request } from './synchronisation-hub.ts';

async function main(port: string, bytes: number, others: readonly string[]): Promise<void> {
  const incoming = new Pull({ receiveHighWaterMark: 0 });
  await incoming.bind(`tcp://*:${port}`);
  const outgoing = others.map((address) => {
    const socket = new Push({ sendHighWaterMark: 0 });
    socket.connect(`tcp://${address}:${port}`);
    return socket;
  });
  const slice = Buffer.alloc(Math.ceil(bytes / (others.length + 1)), 1);

  async function exchange(): Promise<void> {
    await Promise.all(outgoing.map((socket) => socket.send(slice)));
    for (let missing = others.length; missing > 0; missing -= 1) {
      const [theirs] = await incoming.receive();
      if (theirs!.byteLength !== slice.byteLength)
        throw new Error('a slice is not whole: nothing was measured');
      free(theirs!);
    }
  }

  process.on('message', ({ rounds }: Request) => void measure(rounds));

  async function measure(rounds: number): Promise<void> {
    const start = performance.now();
    for (let count = 0; count < rounds; count += 1) {
      await exchange();
      await exchange();
    }
    process.send!({ seconds: (performance.now() - start) / 1000 } satisfies Answer);
  }
}

process.once('disconnect', () => process.exit(0));
const [port, bytes, ...others] = process.argv.slice(2);
await main(port!, Number(bytes), others);
