/** Checks that a GPU gives the weights of a CPU, and the same weights through kills. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { train, type Trained } from '../../bench/coordinator.ts';
import { flagsOf, root } from '../../bench/processes.ts';
import { parsePage, total } from '../../bench/prometheus.ts';
import * as smallJob from '../support/main-job.ts';
import { attempt, type Check, type Found, sharing } from './checks.ts';
import { type Job, spawnFlags, withJob } from './job.ts';

const workers = 4;
/** Share of a check's time for its last run. The rest is for what has to be stopped. */
const lastShare = 1.8;

type Verdict = Omit<Found, 'subject'>;

function compareWeights(found: Trained, wanted: Trained['weightsSha256'], whose: string): Verdict {
  const short = (hashes: Trained['weightsSha256']): string =>
    Object.entries(hashes)
      .map(([network, hash]) => `${network} ${hash.slice(0, 8)}`)
      .join(', ');
  const areEqual = isDeepStrictEqual(found.weightsSha256, wanted);
  const sentence = areEqual
    ? `The weights ${whose}: ${short(wanted)}.`
    : `NOT the weights ${whose}: ${short(found.weightsSha256)} in place of ${short(wanted)}.`;
  return {
    state: areEqual && found.troubles.length === 0 ? 'holds' : 'FAILS',
    found: [sentence, ...found.troubles].join(' '),
  };
}

/** Checks the smoke test's stored hash, and the run of `npm start` against this machine's CPU. */
export const checkHash: Check = async function* ({ backend, sizes }, timeoutMs) {
  const nextMs = sharing(timeoutMs);
  yield await attempt('the stored hash of the main job in small', async () => {
    const trained = await train([...spawnFlags(backend), ...smallJob.flags], nextMs());
    return compareWeights(trained, smallJob.stored.weightsSha256, 'that are stored');
  });
  if (sizes.gan !== undefined) return;
  yield await attempt('the run of npm start', async () => {
    // A GPU would make the networks wider.
    const flags = flagsOf({ config: join(root, 'examples/short-run.json'), set: 'width=16' });
    const bothMs = lastShare * nextMs();
    const runs = [spawnFlags(backend), ['--spawn', '--backend', backend]].map((own) =>
      train([...own, ...flags], bothMs),
    );
    await Promise.allSettled(runs);
    const [onGpu, onCpu] = (await Promise.all(runs)) as [Trained, Trained];
    const { state, found } = compareWeights(onGpu, onCpu.weightsSha256, 'of the CPU');
    return {
      state,
      found: `${found} fid ${onGpu.scores['fid']}, on the CPU ${onCpu.scores['fid']}.`,
    };
  });
};

/** Checks README's main job, through a killed worker and a killed coordinator. */
export const checkKill: Check = async function* ({ backend, sizes }, timeoutMs) {
  const nextMs = sharing(timeoutMs);
  const steps = 4 * sizes.stepsBetweenKills;
  const flags = flagsOf({ steps, 'evaluate-every': steps / 2, ...sizes.gan });
  // It comes first, so that the four workers find their kernels in the cache.
  const undisturbed = await train([...spawnFlags(backend), ...flags], nextMs());
  let metrics: Found | undefined;
  const disturb = async (job: Job): Promise<Verdict> => {
    const checkpoints = { workers, 'checkpoint-every': steps / 4 };
    const coordinator = job.startCoordinator([...flags, ...flagsOf(checkpoints)]);
    const [victim] = await Promise.all(
      Array.from({ length: workers }, (_, index) => job.startWorker(backend, index)),
    );
    await job.reach(1);
    metrics = await attempt("Prometheus's metrics", () => checkMetrics(job));
    const first = await job.reach(steps / 4);
    await job.kill(victim!);
    const second = await job.reach(Math.max(steps / 2, first.step + 1) + 1);
    await job.kill(coordinator);
    job.startCoordinator(['--resume']);
    await job.startWorker(backend, 0);
    const trained = await job.finish();
    const { state, found } = compareWeights(
      trained,
      undisturbed.weightsSha256,
      'of an undisturbed run',
    );
    const { device } = first.workers.each[0]!;
    const story = `${steps} steps of ${trained.images / steps} images on ${device}. A worker was killed after step ${first.step}, and the coordinator after step ${second.step}.`;
    return { state, found: `${found} ${story}` };
  };
  yield await attempt('the main job through kills and a resume', () =>
    withJob(lastShare * nextMs(), disturb),
  );
  if (metrics !== undefined) yield metrics;
};

/** Scrapes the coordinator, and the workers that it names, as Prometheus does. */
async function checkMetrics(job: Job): Promise<Verdict> {
  const page = parsePage(await job.get('/metrics'));
  const groups = JSON.parse(await job.get('/sd')) as { readonly targets: readonly string[] }[];
  const targets = groups.flatMap((group) => group.targets);
  const pages = await Promise.all(
    targets.map(async (target) => parsePage(await job.get(`http://${target}/metrics`))),
  );
  const count = (metric: string): number =>
    pages.filter((each) => each.some(({ name }) => name === metric)).length;
  const answering = count('lockstep_connected');
  return {
    state:
      answering === workers && Number.isFinite(total(page, 'lockstep_loss')) ? 'holds' : 'FAILS',
    found: `The coordinator answers at step ${total(page, 'lockstep_run_step')}, and ${answering} of ${workers} workers, ${count('lockstep_gpu_memory_used_bytes')} with their GPU's memory.`,
  };
}
