/** What the log and `inspect` say about the number of samples in each class. Pure. */
import { counted, type Decision } from '@lockstep/data/core';
import { type ClassSpec, type DataClass, listClasses, nameFirst } from '@lockstep/shared';

/** A rule of thumb: with fewer images of a class, a model memorizes them or ignores the class. */
const fewestImages = 10;

/** Warns of classes with too few images to be learned. */
export function warnOfSmallClasses(label: ClassSpec): Decision[] {
  if (label.counts === undefined) return [];
  const small = listClasses(label).filter(({ samples }) => samples! < fewestImages);
  if (small.length === 0) return [];
  const sizes = small.map(({ name, samples }) => `${name} (${counted(samples!, 'image')})`);
  const summary = `${counted(small.length, 'class has', 'classes have')} too few training images to be learned well: ${nameFirst(sizes, 8)}. Give each at least ${fewestImages}, or merge or remove such classes.`;
  return [{ topic: 'small classes', summary, isWarning: true }];
}

/** A line of `inspect`: `1 dog, stored as 5: 300 samples`. */
export function describeClass({ index, name, value, samples }: DataClass): string {
  const stored = value === name || value === Number(name) ? '' : `, stored as ${value}`;
  return `${index} ${name}${stored}${samples === undefined ? '' : `: ${counted(samples, 'sample')}`}`;
}
