/** Tells which classes the samples of `coordinator sample` without `--class` leave out. */
import {
  type Arrangement,
  type DataClass,
  generatedClasses,
  type GenerateRequest,
  gridColumns,
  inputRows,
  nameFirst,
  type Recipe,
  streams,
} from '@lockstep/shared';
import type { SamplingContext } from './output-kind.ts';

type Request = Pick<GenerateRequest, 'count' | 'pictureClass' | 'styling'>;

interface Coverage {
  readonly isDrawn: (each: DataClass, position: number) => boolean;
  /** How the classes were chosen. */
  readonly reason: string;
}

export function logClassesLeftOut(context: SamplingContext, request: Request): void {
  if (context.isUnlogged === true) return;
  const { recipe, settings } = context.model;
  const classes = generatedClasses(recipe);
  if (classes.length < 2 || typeof request.pictureClass === 'number') return;
  const advice = '--class NAME draws any one.';
  const coverage = findCoverage(context, request, classes.length);
  if (coverage === undefined)
    return context.log.info(`The model chooses the classes, and may leave out some. ${advice}`);
  const learned = new Set(
    generatedClasses(recipe, settings.recipe.given).map(({ index }) => index),
  );
  const names = classes
    .filter((each, position) => learned.has(each.index) && !coverage.isDrawn(each, position))
    .map(({ name }) => name);
  if (names.length > 0)
    context.log.info(
      `The samples leave out ${names.length} of the ${learned.size} classes: ${nameFirst(names, 32)}. ${coverage.reason}; ${advice}`,
    );
}

/** Undefined if the model chooses classes, and its recipe does not say how. */
function findCoverage(
  context: SamplingContext,
  { count, pictureClass, styling }: Request,
  classes: number,
): Coverage | undefined {
  if (styling?.arrangement !== undefined)
    return coverageOfArrangement(context.model.recipe, styling.arrangement);
  if (pictureClass !== undefined) return coverageOfNoise(context, count);
  return {
    isDrawn: (_, position) => position * gridColumns < count,
    reason: `Each class gets ${gridColumns} samples in turn, so --count ${classes * gridColumns} covers all`,
  };
}

function coverageOfArrangement({ styles }: Recipe, { kind, sources }: Arrangement): Coverage {
  return styles === undefined
    ? { isDrawn: (_, position) => position === 0, reason: 'A path stays within one class' }
    : {
        isDrawn: (_, position) => position < sources,
        reason: `--${kind} ${sources} takes the first ${sources}`,
      };
}

/** Draws the noise that the worker will draw, and looks at the number that selects the class. */
function coverageOfNoise({ model, seed }: SamplingContext, count: number): Coverage | undefined {
  const { classSelector, inputs } = model.recipe;
  if (classSelector === undefined) return undefined;
  const { input, intervals } = classSelector;
  const stream = streams.samples + Object.keys(inputs).indexOf(input);
  const drawn = new Set<number>();
  for (let sample = 0; sample < count; sample += 1) {
    const [first] = inputRows(inputs[input]!, model.settings.seed, stream, seed, sample, 1);
    drawn.add(intervals.findLastIndex(({ start }) => start <= first!));
  }
  return {
    isDrawn: ({ index }) => drawn.has(index),
    reason: 'Classes are drawn at random, each as often as in the training data',
  };
}
