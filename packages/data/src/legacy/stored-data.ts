/** `about.data` in a run's config.json, in today's format and in that of former releases. */
import { z } from 'zod';
import type { DataChoices } from '../common/data-request.ts';
import { groupsTopic, noGroups } from '../common/groups.ts';
import { independentReading } from '../common/private-reading.ts';
import { type DatasetSpec, datasetSpecSchema } from '../loading/spec.ts';
import {
  type FormerRun,
  keeps,
  newestReading,
  parsed,
  readingOfVersion,
  storedValue,
} from './former-rules.ts';

/** What a run keeps about its data. */
export interface StoredData extends FormerRun {
  /** Undefined for a run of a former release, until it is upgraded. */
  readonly spec?: DatasetSpec | undefined;
}

const readingSchema = z.int().min(0).max(newestReading);
const decisionsSchema = z.array(
  z.object({ topic: z.string(), summary: z.string(), value: z.unknown().optional() }),
);

/** Written by 0.7.0 to 0.9.0: the values of the decisions are all that a resume follows. */
const firstFormat = z.object({ reading: readingSchema, decisions: decisionsSchema });

/** It has no `reading`, so that former releases refuse it. `beganWith` is that number. */
const secondFormat = z.object({
  format: z.literal(2),
  beganWith: readingSchema,
  spec: datasetSpecSchema,
  decisions: decisionsSchema,
});

/** Returns the value of `about.data`. */
export function toStored({ reading, decisions, spec }: StoredData): object {
  // A list of all images may be too long for config.json. Such a run is upgraded at each start.
  return spec === undefined || spec.files.kind === 'listed'
    ? firstFormat.parse({ reading, decisions })
    : secondFormat.parse({ format: 2, beganWith: reading, spec, decisions });
}

/** Reads `about` of a run's config.json. Throws `config-invalid`. */
export function fromStored(about: {
  readonly data?: unknown;
  readonly lockstepVersion?: unknown;
}): StoredData {
  const { data, lockstepVersion } = about;
  if (data === undefined) return { reading: readingOfVersion(lockstepVersion), decisions: [] };
  const stored = parsed(z.union([secondFormat, firstFormat]), data);
  if (!('format' in stored)) return stored;
  return { reading: stored.beganWith, decisions: stored.decisions, spec: stored.spec };
}

/** Whether a run reads and splits each sample independently of the others. */
export const wasIndependent = ({ spec, decisions }: StoredData): boolean =>
  spec?.isIndependent ?? decisions.some(({ topic }) => topic === independentReading.topic);

/** The `--group-by` of a former run: the one that it has stored, or else the flag. */
export function formerGroupBy(run: FormerRun, { groupBy }: DataChoices): string | undefined {
  if (keeps(run, 'splitsGroups')) return noGroups;
  return storedValue(run, groupsTopic, z.string()) ?? groupBy;
}

/** Returns a request with the privacy and the groups that a former run has stored. */
export const asStored = <Request extends DataChoices>(
  run: FormerRun,
  request: Request,
): Request => ({
  ...request,
  isPrivate: wasIndependent(run),
  groupBy: formerGroupBy(run, request),
});
