/** Turns the config.json that any release has written into one of this release. */
import { isDeepStrictEqual } from 'node:util';
import { metricPattern, orderOfMetric } from '@lockstep/shared';
import { migrateData } from './data.ts';
import { withUnvariedDates } from './dates.ts';
import { isBeforeDevices, withDevice } from './device.ts';
import { withPrivacyVerdict } from './privacy.ts';
import { withAllSettings } from './recipe.ts';
import { fieldsOf, migrateSettings, type Stored } from './settings.ts';

/** Only the files of runs have `about`. Anything else is returned as it is. */
export function migrateConfig(file: unknown): unknown {
  const { about, ...stored } = fieldsOf(file);
  if (typeof about !== 'object' || about === null) return file;
  // Today's run has no precision until it knows its backend.
  const options = isBeforeDevices(about as Stored) ? migrateOptions(stored) : stored;
  const migrated = withDevice({
    ...options,
    about: {
      ...withAllSettings(
        withUnvariedDates(withPrivacyVerdict(about as Stored, options), options),
        options,
      ),
      data: migrateData(about as Stored),
    },
  });
  // A file that is written back keeps the order of its options.
  return isDeepStrictEqual(migrated, file) ? file : migrated;
}

/** 0.1.0 had other names for three options, and always four shards. */
function migrateOptions({ sampleEvery, compile, xla, keepBest, ...others }: Stored): Stored {
  return migrateSettings({
    shards: 4,
    execution: compile === false ? 'eager' : xla === true ? 'xla' : 'graph',
    ...(sampleEvery !== undefined && { gridEvery: sampleEvery }),
    ...(keepBest !== undefined && { keepBest: withOrder(keepBest) }),
    ...others,
  });
}

/** Up to 0.4.2, the highest value was the best, unless the metric's name says otherwise. */
function withOrder(metric: unknown): unknown {
  if (typeof metric !== 'string' || /:m(in|ax)$/.test(metric)) return metric;
  const name = metricPattern.exec(metric)?.[2];
  return name === undefined || orderOfMetric(name) !== undefined ? metric : `${metric}:max`;
}
