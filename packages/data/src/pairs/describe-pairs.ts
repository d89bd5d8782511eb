/** Says how two images in each sample are read, for the log and `coordinator inspect`. */
import { nameFirst } from '@lockstep/shared';
import { commonFolder } from '../common/file-list.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, present } from '../common/wording.ts';
import { mapBoth, type PairSet, type PairSets } from './match-pairs.ts';
import type { PairLayout, PairsSpec } from './spec.ts';

export function describePairs(
  { train, test }: PairSets,
  { sides, isOrderGuessed }: PairLayout,
  spec: PairsSpec,
): Decision[] {
  const names = mapBoth(spec.fields, ({ name }) => name);
  const values = mapBoth(sides, (side) => ('half' in side ? side.half : side.folder));
  const places = mapBoth(sides, (side, index) =>
    'half' in side
      ? `the ${side.half} half of each file`
      : commonFolder(train.files[index].map(({ name }) => name)).slice(0, -1) || side.folder,
  );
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
      summary: `${names[0]} is ${places[0]}, and ${names[1]} is ${places[1]}${isOrderGuessed ? ', in an order that is a guess' : ''}: ${sizeOf(train)} for training, ${testing}. For the other direction: --fields ${names[0]}=${values[1]},${names[1]}=${values[0]}`,
    },
    unmatched.length > 0 && {
      topic: 'unmatched',
      isWarning: true,
      summary: `Left out ${counted(unmatched.length, 'image')} without a partner of the same name: ${nameFirst(unmatched, 8)}.`,
      details: unmatched,
    },
    { topic: 'size', option: '--picture-size', summary: describeSizes(spec) },
  ]);
}

function describeSizes({ fields, takesCrops }: PairsSpec): string {
  const listed = (sizes: readonly string[]): string => [...new Set(sizes)].join(' and ');
  const crops = listed(fields.map(({ shape }) => `${shape[1]} x ${shape[0]}`));
  const scaled = listed(fields.map(({ size }) => `${size?.width} x ${size?.height}`));
  if (!takesCrops) return `Images are scaled to ${scaled}.`;
  return `Training takes random crops of ${crops} from the images, ${fields[0].size === undefined ? 'at their own resolution' : `which are scaled to ${scaled} first`}.`;
}
