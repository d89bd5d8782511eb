/** Says how two images in each sample are read, for the log and `coordinator inspect`. */
import { nameFirst, shellWord } from '@lockstep/shared';
import { commonFolder } from '../common/file-list.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, present } from '../common/wording.ts';
import type { PairSet, PairSets } from '../layouts/pair-set.ts';
import type { PairLayout, PairsSpec } from '../specs/pairs.ts';
import { fieldsFor, mapBoth } from './match-pairs.ts';

export function describePairs(
  { train, test }: PairSets,
  { sides, isOrderGuessed, misfits, isTestUnrelated }: PairLayout,
  spec: PairsSpec,
): Decision[] {
  const names = mapBoth(spec.fields, ({ name }) => name);
  const folders = mapBoth(train.files, (files) => commonFolder(files.map(({ name }) => name)));
  const places = mapBoth(sides, (side, index) => {
    if ('half' in side) return `the ${side.half} half of each file`;
    if (side.word !== undefined) return `each file with '${side.word}' in its name`;
    if (side.folder === '') return 'each remaining file';
    return folders[1 - index]!.startsWith(folders[index])
      ? side.folder
      : folders[index].slice(0, -1);
  });
  const [input, target] = mapBoth(train.files, ([file]) => file!.name);
  const example =
    train.isPaired && input !== target ? ` The first pair is ${input} and ${target}.` : '';
  // An input has only one target, which is at least as large.
  const isReversible =
    !('leadingWords' in sides[0]) && spec.fields[0].shape[0] === spec.fields[1].shape[0];
  const [forward, backward] = [sides, [sides[1], sides[0]] as const].map(
    (order) => `--fields ${shellWord(fieldsFor(names, order))}`,
  );
  const reverse = isReversible ? ` For the other direction: ${backward}` : '';
  const refusal = `The names of the files do not tell the input, ${names[0]}, from the target, ${names[1]}. Give ${forward}, or for the other direction ${backward}.`;
  const sizeOf = ({ files, isPaired }: PairSet): string =>
    isPaired
      ? counted(files[0].length, 'pair')
      : `${files[0].length.toLocaleString('en')} and ${counted(files[1].length, 'unpaired image')}`;
  const testing = test === undefined ? 'no test split' : `${sizeOf(test)} for testing`;
  const unmatched = [...train.unmatched, ...(test?.unmatched ?? [])].map(({ name }) => name);
  return present<Decision>([
    {
      topic: 'pairs',
      isWarning: isOrderGuessed && train.isPaired,
      ...(isOrderGuessed && isReversible && { refusal }),
      summary: `${names[0]} is ${places[0]}, and ${names[1]} is ${places[1]}${isOrderGuessed ? ', in an order that is a guess' : ''}: ${sizeOf(train)} for training, ${testing}.${example}${reverse}`,
    },
    unmatched.length > 0 && {
      topic: 'unmatched',
      isWarning: true,
      summary: `Left out ${counted(unmatched.length, 'image')} without a partner of the same name: ${nameFirst(unmatched, 8)}.`,
      details: unmatched,
    },
    misfits !== undefined && {
      topic: 'misfits',
      isWarning: true,
      summary: `Left out ${counted(misfits.length, 'pair')} whose images do not fit in size, as when an EXIF tag turns only one: ${nameFirst(misfits, 8)}.`,
      details: misfits,
    },
    isTestUnrelated === true && {
      topic: 'test pairs',
      summary:
        'Test images of the same name seem to show different scenes, so they are not scored as pairs.',
    },
    { topic: 'size', option: '--picture-size', summary: describeSizes(spec) },
  ]);
}

function describeSizes({ fields, takesCrops, trimsTargets }: PairsSpec): string {
  const listed = (sizes: readonly string[]): string => [...new Set(sizes)].join(' and ');
  const crops = listed(fields.map(({ shape }) => `${shape[1]} x ${shape[0]}`));
  const scaled = listed(fields.map(({ size }) => `${size?.width} x ${size?.height}`));
  if (!takesCrops) return `Images are scaled to ${scaled}.`;
  return `Training takes random crops of ${crops} from the images, ${fields[0].size === undefined ? 'at their own resolution' : `which are scaled to ${scaled} first`}.${trimsTargets === true ? ' Targets are trimmed to a whole multiple of their inputs.' : ''}`;
}
