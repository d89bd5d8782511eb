/**
 * Finds what a planned run starts from, with all warnings and refusals, and changes nothing. A dry
 * run prints this, and `open-run.ts` carries it out.
 */
import { randomBytes } from 'node:crypto';
import { flagOf, LockstepError, type Logger, version } from '@lockstep/shared';
import { pickSteered, type Steering } from '../../options/changes.ts';
import type { Checkpoint } from '../../storage/checkpoint/header.ts';
import {
  checkOwnCheckpoint,
  checkSameRun,
  type MirrorRequest,
  whyUnmirrored,
} from '../../storage/lifecycle/descent.ts';
import { readStart, type ResumedStart } from '../../storage/lifecycle/read-start.ts';
import type { RunRecord } from '../../storage/lifecycle/record.ts';
import { findFormerMirror } from '../../storage/lifecycle/set-aside.ts';
import type { DirectoryState } from '../../storage/lifecycle/state.ts';
import { surveyDirectory } from '../../storage/lifecycle/survey.ts';
import { openBucket } from '../../storage/mirror/bucket.ts';
import { findWhereabouts } from '../../storage/mirror/home.ts';
import { surveyBucket, type SurveyedBucket } from '../../storage/mirror/survey.ts';
import { checkCheckpoint } from './check-resume.ts';
import type { InitialWeights } from '../initial-weights/initial-weights.ts';
import {
  type PlannedRun,
  readNewWeights,
  readResumedWeights,
} from '../initial-weights/starting-weights.ts';
import { planRecord, planScheduleSteps, typedChanges } from './plan-changes.ts';
import { readRunMetadata } from '../run-metadata.ts';

export interface PlannedStart {
  readonly runId: string;
  readonly checkpoint: Checkpoint | undefined;
  /** The weights of --init-from, for a run that starts at the beginning. */
  readonly initialWeights: InitialWeights | undefined;
  readonly initialSha256: string | undefined;
  readonly steering: Steering;
  readonly record: RunRecord;
  /** The bucket that the run may write to. */
  readonly bucket: SurveyedBucket | undefined;
  /** Undefined for a new run. */
  readonly resumed: ResumedStart | undefined;
}

export async function planNewStart(planned: PlannedRun, log: Logger): Promise<PlannedStart> {
  const initialWeights = await readNewWeights(planned, log);
  const record = planRecord(planned);
  return {
    runId: `${planned.recipe.name}-${randomBytes(4).toString('hex')}`,
    checkpoint: undefined,
    initialWeights,
    initialSha256: initialWeights?.sha256,
    steering: { changes: record.changes, made: [], warnings: [] },
    record,
    bucket: undefined,
    resumed: undefined,
  };
}

/** Opens the mirror of a new run. Throws `run-exists` if it holds another, or `disk`. */
export async function openEmptyBucket(url: string): Promise<SurveyedBucket> {
  const bucket = await surveyBucket(await openBucket(url));
  checkSameRun(bucket.state, undefined);
  return bucket;
}

export async function planResumedStart(
  path: string,
  planned: PlannedRun,
  log: Logger,
): Promise<PlannedStart> {
  const {
    commandLine: { attempt = 1 },
    origin: { base, step },
    options,
    plan,
  } = planned;
  const { initialSha256, lockstepVersion = version } = readRunMetadata(base!.file);
  const directory = await surveyDirectory(path);
  const mirror = await chooseMirror(directory, planned, log);
  const bucket = mirror && (await readBucket(mirror.url, planned, log));
  const request = {
    step,
    attempt,
    totalSteps: plan.totalSteps,
    scheduleSteps: planScheduleSteps(plan, planned.origin).longer,
    evaluateEvery: plan.evaluates ? plan.evaluateEvery : undefined,
    first: pickSteered(options),
    typed: typedChanges(planned),
    mirror,
  };
  const resumed = await readStart(directory, bucket, request, log.warn);
  const {
    latest,
    decision: { steering, record },
  } = resumed;
  if (latest !== undefined) {
    checkCheckpoint(latest.checkpoint, latest.path, planned);
    checkOwnCheckpoint(directory, latest);
  } else
    log.info(
      `${path} has no checkpoint yet: starting from the beginning${lockstepVersion === version ? ', which gives the same weights' : ''}.`,
    );
  const checkpoint = latest?.checkpoint;
  const initialWeights = await readResumedWeights(planned, checkpoint !== undefined, log);
  const runId = checkpoint?.runId ?? directory.runId;
  if (runId === undefined)
    throw new LockstepError(
      'config-invalid',
      `${base!.path} has no about.runId. Start a new run with ${flagOf('config')} instead.`,
    );
  return { runId, checkpoint, initialWeights, initialSha256, steering, record, bucket, resumed };
}

async function chooseMirror(
  directory: DirectoryState,
  { commandLine, options: { mirrorTo: url } }: PlannedRun,
  log: Logger,
): Promise<MirrorRequest | undefined> {
  const isTyped = commandLine.typed.mirrorTo !== undefined;
  if (url === undefined) {
    const former = isTyped ? undefined : await findFormerMirror(directory.path);
    if (former !== undefined)
      log.warn(
        `${directory.path} was split from the run whose mirror is ${former}, so it trains without a mirror. --mirror-to with another prefix gives it its own.`,
      );
    return undefined;
  }
  const mirror = { url, isTyped, whereabouts: await findWhereabouts(directory, url) };
  const warning = whyUnmirrored(directory.path, mirror);
  if (warning === undefined) return mirror;
  log.warn(warning);
  return undefined;
}

/** A dry run also works where the store cannot be reached. */
function readBucket(
  url: string,
  { context }: PlannedRun,
  log: Logger,
): Promise<SurveyedBucket | undefined> {
  return openBucket(url)
    .then(surveyBucket)
    .catch((error: unknown) => {
      if (!(error instanceof LockstepError)) throw error;
      const sentence = `${error.message} To go on without the mirror, give --mirror-to none.`;
      if (context.isDryRun !== true)
        throw new LockstepError(error.code, sentence, { cause: error });
      log.warn(sentence);
      return undefined;
    });
}
