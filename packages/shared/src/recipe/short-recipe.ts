/** A recipe may leave out what follows from the rest of it. This file fills that in. */
import { realName } from './data-inputs.ts';
import type { EvaluationSpec, Phase, PhaseContext, PhaseResult, Recipe, Tensor } from './recipe.ts';

/** A phase as a recipe may write it. */
export interface ShortPhase<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  B extends string = never,
> extends Omit<Phase<N, I, D, B>, 'name' | 'updates' | 'inputs' | 'loss'> {
  /** Default: the name of the first network that the phase updates. */
  readonly name?: string;
  /** Default, if the recipe has one phase or one network: all networks. */
  readonly updates?: N | readonly N[];
  /** Default, if the recipe has one phase: all fields of the data, and all random inputs. */
  readonly inputs?: Phase<N, I, D, B>['inputs'];
  /** Returns the loss, alone or with metrics: a scalar, or a number for each sample. */
  readonly loss: (context: PhaseContext<N, I, D, B>) => Tensor | PhaseResult;
}

/** An evaluation as a recipe may write it. */
export interface ShortEvaluation<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  B extends string = never,
> extends Omit<EvaluationSpec<N, I, D, B>, 'name' | 'inputs'> {
  /** Default: the name of its split. */
  readonly name?: string;
  /** Default: all fields of the data, and all random inputs. */
  readonly inputs?: EvaluationSpec<N, I, D, B>['inputs'];
}

/** A recipe as its file may write it, without the fields that have defaults. */
export interface ShortRecipe<
  N extends string = string,
  I extends string = string,
  D extends string = string,
  C extends string = string,
  B extends string = never,
> extends Omit<Recipe<N, I, D, C, B>, 'name' | 'inputs' | 'phases' | 'evaluations'> {
  /** Default: the name of the first network. */
  readonly name?: string;
  /** The random inputs, such as the noise of a generator. Default: none. */
  readonly inputs?: Recipe<N, I, D, C, B>['inputs'];
  readonly phases: readonly ShortPhase<NoInfer<N>, NoInfer<I>, NoInfer<D>, NoInfer<B>>[];
  readonly evaluations?: readonly ShortEvaluation<NoInfer<N>, NoInfer<I>, NoInfer<D>, NoInfer<B>>[];
}

const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns the value itself if it lacks none of the fields, or is no object. */
function withDefaults<T>(value: T, defaults: Readonly<Record<string, unknown>>): T {
  if (!isObject(value)) return value;
  const lacking = Object.entries(defaults).filter(
    ([field, fallback]) => fallback !== undefined && Reflect.get(value, field) === undefined,
  );
  return lacking.length === 0 ? value : { ...value, ...Object.fromEntries(lacking) };
}

/**
 * Fills in the defaults of a recipe. It has not been checked yet, so whatever is malformed stays as
 * it is, for `checkRecipe` to name. A loss keeps its function, and workers accept each of its forms.
 */
export function completeRecipe(short: ShortRecipe): Recipe {
  if (!isObject(short)) return short;
  const namesIn = (field: unknown): string[] => (isObject(field) ? Object.keys(field) : []);
  const networks = namesIn(short.networks);
  const real = short.real === undefined ? [] : [realName];
  const inputs = [...real, ...namesIn(short.data), ...namesIn(short.inputs)];
  const completePhase = (phase: ShortPhase): ShortPhase => {
    const isAlone = short.phases.length === 1;
    const updates = phase?.updates ?? (isAlone || networks.length === 1 ? networks : undefined);
    const name = [updates].flat()[0] ?? networks[0];
    return withDefaults(phase, { name, updates, inputs: isAlone ? inputs : undefined });
  };
  const completeEvaluation = (evaluation: ShortEvaluation): ShortEvaluation =>
    withDefaults(evaluation, { name: evaluation?.split ?? 'test', inputs });
  // Without networks there is no name either, and the error is to be about the networks.
  const named = withDefaults(short, { name: networks[0] ?? 'recipe', inputs: {} });
  const withPhases = withEach(named, 'phases', completePhase);
  return withEach(withPhases, 'evaluations', completeEvaluation) as Recipe;
}

/** Completes each element of a list in the recipe. Returns the recipe itself if none changes. */
function withEach<Element>(
  recipe: ShortRecipe,
  field: 'phases' | 'evaluations',
  complete: (element: Element) => Element,
): ShortRecipe {
  const list: unknown = recipe[field];
  if (!Array.isArray(list)) return recipe;
  const completed = list.map(complete);
  return completed.every((each, index) => each === list[index])
    ? recipe
    : { ...recipe, [field]: completed };
}
