/**
 * Describes new data in the terms of an earlier run, so that its weights mean what they meant:
 * numbers are scaled as they were, and classes keep their numbers. New classes come after the known
 * ones, which stay even if the new data lacks them. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type DataSpec,
  type RecipeArguments,
  type GivenColumn,
  learnedClass,
  listClasses,
  mostCountedClasses,
  nameFirst,
  type NumberSpec,
  respellClasses,
} from '@lockstep/shared';
import type { ClassOrder } from '@lockstep/data/core';

export interface InheritedData {
  readonly given: RecipeArguments;
  /** The fields whose classes are not in the data's own order. */
  readonly classOrder: ClassOrder;
  /** The things that were inherited, as parts of a sentence. */
  readonly taken: readonly string[];
  /** A sentence for each thing that is new, or could not be taken over. */
  readonly warnings: readonly string[];
}

const namesOf = (spec: NumberSpec): string[] => listClasses(spec).map(({ name }) => name);
const listed = (names: readonly string[]): string => nameFirst(names, 12);

/**
 * The fields of numbers and classes. Data without labels has a `label` of one class, which stands
 * for nothing.
 */
function numberFields({ data }: RecipeArguments): Map<string, NumberSpec> {
  const isReal = (entry: [string, DataSpec]): entry is [string, NumberSpec] => {
    const [name, spec] = entry;
    return (
      !('range' in spec) && !(name === 'label' && spec.classes === 1 && spec.names === undefined)
    );
  };
  return new Map(Object.entries(data).filter(isReal));
}

export function inheritData(earlier: RecipeArguments, now: RecipeArguments): InheritedData {
  const before = numberFields(earlier);
  const fields = numberFields(now);
  const specs: Record<string, NumberSpec> = {};
  const classOrder: Record<string, readonly string[]> = {};
  const scaled: string[] = [];
  const classified: string[] = [];
  const warnings: string[] = [];
  for (const [field, spec] of fields) {
    const was = before.get(field);
    // The words of captions are found by their names, and tokens are the tokenizer's.
    if (was === undefined || (spec.dtype === 'int32' && spec.shape.length > 0)) continue;
    if (was.dtype !== spec.dtype || was.shape.join() !== spec.shape.join()) {
      warnings.push(
        `${field} has another type or shape than in the earlier run: the weights learned for this field do not apply.`,
      );
    } else if (spec.dtype === 'float32') {
      if (was.mean === undefined && spec.mean === undefined) continue;
      specs[field] = withUnvariedInBoth(was, spec);
      scaled.push(field);
    } else if (was.names !== undefined || spec.names !== undefined) {
      const isLearned = field === (now.target?.field ?? 'label');
      const { names, warning } = mergeClasses(field, was, spec, isLearned);
      if (warning !== undefined) warnings.push(warning);
      if (names === undefined) continue;
      specs[field] = {
        ...reorderClasses(spec, names),
        ...findUnlearnedClasses([was, spec], names),
      };
      classified.push(field);
      if (!isDeepStrictEqual(names, spec.names)) classOrder[field] = names;
    }
  }
  if ((earlier.target ?? earlier.columns) !== undefined)
    warnings.push(...changedColumns(earlier, now, [...before.keys()], [...fields.keys()]));
  // Fields keep their order too: networks read them side by side.
  const order = [...new Set([...Object.keys(earlier.data), ...Object.keys(now.data)])].filter(
    (field) => Object.hasOwn(now.data, field),
  );
  const data = Object.fromEntries(
    order.map((field) => [field, specs[field] ?? now.data[field]!]),
  ) as RecipeArguments['data'];
  const columns =
    now.columns && order.flatMap((field) => columnOf(field, earlier, now, specs[field]) ?? []);
  const target =
    now.target &&
    reorderCounts(now.target, now.data[now.target.field]!, classOrder[now.target.field]);
  const statistics =
    now.statistics && reorderCounts(now.statistics, now.data.label, classOrder['label']);
  return {
    given: {
      ...now,
      data,
      ...(target && { target: withLeastOf(earlier, target) }),
      ...(statistics && { statistics }),
      ...(columns && { columns }),
    },
    classOrder,
    taken: [
      ...(scaled.length > 0 ? [`the scaling of ${listed(scaled)}`] : []),
      ...(classified.length > 0 ? [`the classes of ${listed(classified)}`] : []),
    ],
    warnings,
  };
}

/**
 * Merges the classes of an earlier run with those of the new data. `isLearned`: whether the classes
 * are what the model predicts or generates. If all of those are new, the task is another.
 */
function mergeClasses(
  field: string,
  was: NumberSpec,
  spec: NumberSpec,
  isLearned: boolean,
): { readonly names?: readonly string[]; readonly warning?: string } {
  const isListed = ({ names, classes = Infinity }: NumberSpec): boolean =>
    names !== undefined || (isLearned && classes <= mostCountedClasses);
  if (!isListed(was) || !isListed(spec))
    return {
      warning: `The classes of ${field} have names in only one of the two runs, so they are matched by position: the first with the first, and so on.`,
    };
  const found = namesOf(spec);
  const known = isLearned ? respellClasses(namesOf(was), found) : namesOf(was);
  const knownSet = new Set(known);
  const foundSet = new Set(found);
  const added = found.filter((name) => !knownSet.has(name));
  const absent = known.filter((name) => !foundSet.has(name));
  const names = [...known, ...added];
  if (isLearned && added.length === found.length)
    return {
      warning: `All classes of ${field} are new: they replace those of the earlier run, ${listed(known)}.`,
    };
  const changes = [
    ...(added.length > 0 ? [`New in ${field}, and yet to be learned: ${listed(added)}.`] : []),
    ...(absent.length > 0
      ? [
          `The model keeps these classes of ${field}, which the data no longer has: ${listed(absent)}.`,
        ]
      : []),
  ];
  return { names, ...(changes.length > 0 && { warning: changes.join(' ') }) };
}

function changedColumns(
  earlier: RecipeArguments,
  now: RecipeArguments,
  before: readonly string[],
  fields: readonly string[],
): string[] {
  const added = fields.filter((field) => !before.includes(field));
  const absent = before.filter((field) => !fields.includes(field));
  const was = earlier.target?.field;
  const is = now.target?.field;
  return [
    ...(added.length > 0 ? [`New columns, which are yet to be learned: ${listed(added)}.`] : []),
    ...(absent.length > 0
      ? [
          `Columns of the earlier run that are not read now: ${listed(absent)}. The weights learned for them are lost.`,
        ]
      : []),
    ...(was !== undefined && is !== undefined && was !== is
      ? [`The earlier run predicted ${was}, and this one predicts ${is}.`]
      : []),
  ];
}

/** Returns `spec`, in which only that is unvaried which neither run can have learned. */
function withUnvariedInBoth(spec: NumberSpec, other: NumberSpec): NumberSpec {
  const { unvaried, ...varied } = spec;
  if (unvaried === undefined || other.unvaried === undefined) return varied;
  const { day, hour, elements: others = [] } = other.unvaried;
  // `unvaried` keeps its place among the keys, whose order a recipe's hash depends on.
  return {
    ...spec,
    unvaried: {
      elements: others.filter((element) => unvaried.elements?.includes(element)),
      ...(day !== undefined && unvaried.day !== undefined && { day: unvaried.day }),
      ...(hour !== undefined && unvaried.hour !== undefined && { hour: unvaried.hour }),
    },
  };
}

/** The classes of an input, among `names`, that none of the runs can have learned. */
function findUnlearnedClasses(
  runs: readonly NumberSpec[],
  names: readonly string[],
): Pick<NumberSpec, 'unvaried'> {
  const learned = new Set(
    runs.flatMap((spec) =>
      namesOf(spec).filter((_, index) => learnedClass({ ...spec, missing: -1 }, index) === index),
    ),
  );
  if (learned.size === 1 && runs.every(({ unvaried }) => unvaried?.onlyClass !== undefined))
    return { unvaried: { onlyClass: names.findIndex((name) => learned.has(name)) } };
  const absentClasses = [...names.keys()].filter((index) => !learned.has(names[index]!));
  const isAffected = runs.some(({ unvaried }) => unvaried !== undefined);
  return isAffected && absentClasses.length > 0 ? { unvaried: { absentClasses } } : {};
}

/** Gives a field the classes `names`. Those that its data lacks have no samples. */
function reorderClasses(spec: NumberSpec, names: readonly string[]): NumberSpec {
  const { values, counts, unvaried: _, ...others } = spec;
  const own = new Map(listClasses(spec).map((each) => [each.name, each]));
  // A recipe's hash depends on the order of these keys, which is that of `argumentsSchema`.
  return {
    ...others,
    classes: names.length,
    names,
    ...(values && { values: names.map((name) => own.get(name)?.value ?? name) }),
    ...(counts && { counts: names.map((name) => own.get(name)?.samples ?? 0) }),
  };
}

/** Puts the counts of a field's classes, in a target or in statistics, into their new order. */
function reorderCounts<Counted extends { readonly classCounts?: readonly number[] }>(
  counted: Counted,
  spec: DataSpec,
  names: readonly string[] | undefined,
): Counted {
  const { classCounts } = counted;
  if (classCounts === undefined || names === undefined) return counted;
  const own = namesOf(spec as NumberSpec);
  return { ...counted, classCounts: names.map((name) => classCounts[own.indexOf(name)] ?? 0) };
}

/**
 * Predictions stay above half of a target's least value. The earlier bound stays, unless the new
 * data goes below it.
 */
function withLeastOf(
  { target: was }: RecipeArguments,
  target: NonNullable<RecipeArguments['target']>,
): NonNullable<RecipeArguments['target']> {
  const { least, ...others } = target;
  if (least === undefined || was?.field !== target.field) return target;
  return was.least === undefined
    ? others
    : { ...others, least: least < was.least / 2 ? Math.min(least, was.least) : was.least };
}

/**
 * A column keeps its bins, and its cell for missing values. One with counts has those of the new
 * data, in the inherited order of its classes.
 */
function columnOf(
  field: string,
  earlier: RecipeArguments,
  now: RecipeArguments,
  inherited: NumberSpec | undefined,
): GivenColumn | undefined {
  const [was, is] = [earlier, now].map(({ columns }) =>
    columns?.find((column) => column.field === field),
  );
  if (is?.counts !== undefined) {
    const counts = is.counts;
    const { names: own } = now.data[field] as NumberSpec;
    if (own === undefined || inherited?.names === undefined) return is;
    return {
      ...is,
      counts: [
        ...inherited.names.map((name) => counts[own.indexOf(name)] ?? 1),
        ...counts.slice(own.length),
      ],
    };
  }
  return is === undefined || was === undefined || inherited === undefined
    ? is
    : { ...was, name: is.name, hasMissing: was.hasMissing || is.hasMissing };
}
