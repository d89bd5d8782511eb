/** The questions about the default GAN that only a real NVIDIA card can answer. */
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { gpuEnvironment, visibleGpus } from '@lockstep/shared';
import { train, type Trained } from '../../bench/coordinator.ts';
import { flagsOf, kill, lastLines, start } from '../../bench/processes.ts';
import { attempt, type Check, type Found, sharing } from './checks.ts';

/** What a laptop's card of 4 GB has free before a worker opens it. */
const laptopMebibytes = 3600;
/** The largest workspace that is known to fit beside the default GAN there. */
const workspaceMebibytes = 448;

export const checkCard: Check = async function* ({ backend, sizes }, timeoutMs) {
  if (backend !== 'cuda') return;
  const nextMs = sharing(timeoutMs);
  const trainOne = (flags: Parameters<typeof flagsOf>[0], environment = {}): Promise<Trained> =>
    train(
      ['--spawn', ...flagsOf({ backend, workers: 1, ...flags })],
      nextMs(),
      undefined,
      environment,
    );
  const steps = sizes.measuredSteps;
  const gan = { recipe: 'conv-gan', steps, 'evaluate-every': steps, ...sizes.gan };
  const idle = await trainOne(gan);
  const isEqual = ({ weightsSha256, scores }: Trained): boolean =>
    isDeepStrictEqual([weightsSha256, scores], [idle.weightsSha256, idle.scores]);
  const judge = (holds: boolean, found: string) =>
    ({ state: holds ? 'holds' : 'FAILS', found }) as const;

  const questions: Record<string, () => Promise<Omit<Found, 'subject'>>> = {
    "the GAN's scores": async () =>
      judge(
        Number.isFinite(idle.scores['fid']),
        `${JSON.stringify(idle.scores)} after ${steps} steps.`,
      ),
    'checks with a tolerance, under TF32 and with --epsilon': async () => {
      const { troubles } = await trainOne({
        recipe: 'vae',
        epsilon: 3,
        steps: 2,
        'batch-size': 16,
      });
      const all = [...idle.troubles, ...troubles];
      return judge(all.length === 0, all.join(' ') || 'No false alarm.');
    },
    [`beside a process that leaves ${laptopMebibytes} MiB free`]: async () => {
      const holds = isEqual(await besideAnotherJob(nextMs(), () => trainOne(gan)));
      return judge(holds, `${holds ? 'The' : 'NOT the'} weights and scores of an idle GPU.`);
    },
    "cuDNN's first engines": async () => {
      // This run takes other engines where the first ones exceed this limit.
      const limited = await trainOne(
        { ...gan, 'arithmetic-without': 'pinsCudnnEngine' },
        { TF_CUDNN_WORKSPACE_LIMIT_IN_MB: String(workspaceMebibytes) },
      );
      const [first, other] = [idle, limited].map(({ imagesPerSecond }) =>
        Math.round(imagesPerSecond),
      );
      const workspace = isEqual(limited)
        ? 'the same weights, so they seem to need no more'
        : 'other weights, so they need more';
      return {
        state: 'measured',
        found: `${first} images/s. With workspaces of at most ${workspaceMebibytes} MiB, ${other} images/s and ${workspace}.`,
      };
    },
  };
  for (const [subject, ask] of Object.entries(questions)) yield await attempt(subject, ask);
};

async function besideAnotherJob<T>(timeoutMs: number, work: () => Promise<T>): Promise<T> {
  const [gpu] = await visibleGpus(process.env);
  const program = fileURLToPath(new URL('hold-memory.ts', import.meta.url));
  const job = start(process.execPath, [...process.execArgv, program, String(laptopMebibytes)], {
    environment: gpuEnvironment(gpu!),
  });
  try {
    const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
    await Promise.race([once(job.child.stdout!, 'data', { signal }), job.ended]);
    if (job.stdout() === '')
      throw new Error(`No process could take the memory:\n${lastLines(job)}`);
    return await work();
  } finally {
    await kill(job.child, job.ended, 0);
  }
}
