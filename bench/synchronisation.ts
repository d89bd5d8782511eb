/**
 * Benchmark `synchronisation`: one round of 4.6 MB between N processes, without computing and
 * without an optimizer.
 *
 * Lockstep: the coordinator sends a flat to N workers, each answers with a flat, the coordinator
 * adds them in the tree; its own transport, messages, carrier and sum (`synchronisation-hub.ts`).
 * Gloo: `all_reduce` of the same bytes (`peers/gloo_all_reduce.py`). zeromq.js alone moves the same
 * bytes, and does nothing else (`synchronisation-bare.ts`).
 * After any of them but the last, every process could continue: Lockstep's next round delivers the
 * sum. Rounds run back to back, so latency counts.
 */
import { type Encryption, encryptionChoices } from '@lockstep/shared';
import { carrierFault, type CarrierEntry } from './carriers.ts';
import type { Options } from './options.ts';
import { forkFile, type Forked } from './processes.ts';
import { allReduceContestant, findPyTorch } from './pytorch.ts';
import type { Report } from './report.ts';
import { spreadOf, withRange } from './statistics.ts';
import type { Answer, Request } from './synchronisation-hub.ts';
import { type Contestant, skipNotes, takeTurns } from './turns.ts';

/**
 * Number of parameters of the seed GAN's two networks together: what one step moves each way, 4.6
 * MB.
 */
export const elements = 566_273 + 579_728;
/** Number of rounds in a sample, back to back; more would overflow Gloo's sums (see its script). */
const roundsPerSample = 20;
const samplesPerRepeat = 3;
/**
 * Number of unmeasured samples: V8 optimizes a program, and finds the size of its heap, within its
 * first hundred rounds: some seconds of a training run.
 */
const usualBurnIn = 10;

export async function synchronisation(
  options: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  const counts = options.workers ?? [1, 2, 4, 8];
  const found = await findPyTorch(options.python);
  const burnInSamples = options.quick ? 1 : usualBurnIn;
  const contestants = counts.flatMap((workers) => [
    ...options.carriers.flatMap((carrier) => [
      lockstepContestant({ carrier, workers, burnInSamples }),
      ...(carrier.name === 'inline-tcp'
        ? encryptionChoices.map((encryption) =>
            lockstepContestant({ carrier, workers, burnInSamples, encryption }),
          )
        : []),
    ]),
    bareContestant({ workers, burnInSamples }),
    allReduceContestant({
      python: options.python,
      found,
      workers,
      elements,
      rounds: roundsPerSample,
    }),
  ]);
  const { measured, skipped } = await takeTurns(
    contestants,
    options.repeats * samplesPerRepeat,
    logLine,
  );
  const names = [...new Set(measured.map(({ name }) => name))];
  const cell = (name: string, workers: number): string => {
    const each = measured.find(
      (candidate) => candidate.name === name && candidate.workers === workers,
    );
    return each === undefined ? '-' : withRange(spreadOf(each.samples), 1);
  };
  const table = {
    caption: `Milliseconds a round: median (range) of samples of ${roundsPerSample} rounds back to back`,
    columns: [
      'ms',
      ...counts.map((workers) => (workers === 1 ? '1 worker' : `${workers} workers`)),
    ],
    rows: names.map((name) => [name, ...counts.map((workers) => cell(name, workers))]),
  };
  return {
    name: 'synchronisation',
    title: `One round's synchronisation: gather, sum and scatter ${((elements * 4) / 1e6).toFixed(1)} MB between one coordinator and one process a worker (Gloo: between the workers), no computing, no optimizer.`,
    tables: [table],
    notes: [
      ...(typeof found === 'string' ? [] : [`PyTorch ${found.version}.`]),
      ...skipNotes(skipped),
    ],
    results: [
      ...measured.map((each) => ({ ...each, unit: 'ms', ...spreadOf(each.samples) })),
      ...skipped,
    ],
  };
}

interface Shape {
  readonly workers: number;
  readonly burnInSamples: number;
}

/** Measures Lockstep's rounds over one carrier; with `encryption`, as in a run with keys. */
function lockstepContestant({
  carrier,
  encryption,
  ...shape
}: Shape & {
  readonly carrier: CarrierEntry;
  readonly encryption?: Encryption;
}): Contestant<number> {
  const args = [carrier.name, String(shape.workers), String(elements), encryption ?? 'none'];
  const name = `Lockstep ${carrier.name}${encryption === undefined ? '' : ` with keys, --encrypt ${encryption}`}`;
  return hubContestant(
    name,
    shape,
    () => carrierFault(carrier) ?? forkFile('synchronisation-hub.ts', args),
  );
}

function bareContestant(shape: Shape): Contestant<number> {
  const args = ['hub', String(shape.workers), String(elements * Float32Array.BYTES_PER_ELEMENT)];
  return hubContestant('zeromq.js alone, tcp', shape, () =>
    forkFile('synchronisation-bare.ts', args),
  );
}

/**
 * Measures rounds of a hub process, in milliseconds a round. `open` starts it, or says why it
 * cannot run.
 */
function hubContestant(
  name: string,
  { workers, burnInSamples }: Shape,
  open: () => Forked<Request, Answer> | string,
): Contestant<number> {
  let hub: Forked<Request, Answer> | undefined;
  const measure = async (): Promise<number> =>
    (1000 * (await hub!.ask({ rounds: roundsPerSample })).seconds) / roundsPerSample;
  return {
    name,
    workers,
    burnIn: async () => {
      const opened = open();
      if (typeof opened === 'string') return opened;
      hub = opened;
      for (let sample = 0; sample < burnInSamples; sample += 1) await measure();
      return undefined;
    },
    measure,
    end: async () => hub?.end(),
  };
}
