/** The variants that a script's pool holds, and the recipe files from which workers build them. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type LoadedRecipe, loadRecipe, nameRecipeFile } from '@lockstep/models/core';
import { exists, onDisk, sha256 } from '@lockstep/shared';
import { type Options, optionTable } from '../../options/option-table.ts';
import { collectRunSettings } from '../../planning/stages/plan-numerics.ts';
import type { Variant } from '../../training/driver.ts';
import type { ModelSource } from '../copy/model-source.ts';
import { warnOnce } from '../script/notices.ts';
import type { WeightSync } from './weight-sync.ts';
import { chooseEvicted } from './eviction.ts';
import type { TurnRequest } from './turn.ts';

export interface HeldVariant extends Variant {
  readonly source: ModelSource;
  /** The model whose weights the variant has: all of its kind share it. */
  user?: { readonly owner: object; readonly sync: WeightSync };
}

/** The user is warned when so many shapes of a model have given way to other shapes of it. */
const evictionsBeforeWarning = 3;

export class Variants {
  /** The recipe of the first model. Workers find the others beside it. */
  readonly recipeFile: string;
  private readonly folder: string;
  private readonly options: Options;
  private readonly recipes = new WeakMap<ModelSource, LoadedRecipe>();
  /** The one that was used last is at the end. */
  private held: HeldVariant[] = [];
  private lastId = 0;
  private evictedShapes = 0;

  constructor(folder: string, options: Options) {
    this.recipeFile = join(folder, 'recipe.cjs');
    this.folder = folder;
    this.options = options;
  }

  hasModel({ modelKey }: ModelSource): boolean {
    return this.held.some(({ source }) => source.modelKey === modelKey);
  }

  /** Returns the variant for a turn. A new one may replace another. */
  async obtain(request: TurnRequest): Promise<HeldVariant> {
    const { source, batchSize, sharding } = request;
    const { seed = optionTable.seed.default } = request.options;
    const fits = ({ run }: Variant): boolean =>
      run.batchSize === batchSize &&
      run.shardCount === sharding.shards &&
      run.seed === seed &&
      isDeepStrictEqual(run.sums, sharding.sums) &&
      (run.checksSplit === true || sharding.awaitsProof !== true);
    const variant =
      this.held.find((each) => each.source === source && fits(each)) ??
      (await this.create(request, seed));
    const { index } = variant.run.variant!;
    this.held = [...this.held.filter(({ run }) => run.variant!.index !== index), variant];
    return variant;
  }

  private async create(request: TurnRequest, seed: number): Promise<HeldVariant> {
    const { source, batchSize, sharding, options } = request;
    const { held, recipes } = this;
    // Nobody else knows the port of such a pool.
    const hasOwnWorkersOnly = options.spawn !== false && options.bind === undefined;
    const skipsFingerprint = hasOwnWorkersOnly && recipes.has(source);
    const loaded = recipes.get(source) ?? (await this.write(source.recipe));
    recipes.set(source, loaded);
    const sources = held.map((each) => each.source);
    const evicted = chooseEvicted(sources, source);
    if (evicted !== undefined && sources[evicted]!.modelKey === source.modelKey)
      this.noteEvictedShape();
    const index = evicted === undefined ? held.length : held[evicted]!.run.variant!.index;
    const batch = { batchSize, shardCount: sharding.shards };
    this.lastId += 1;
    const run = {
      ...collectRunSettings({ ...this.options, seed }, loaded, batch),
      ...(skipsFingerprint && { skipsFingerprint }),
      ...(sharding.awaitsProof && { checksSplit: true as const }),
      ...(sharding.sums && { sums: sharding.sums }),
      variant: { id: this.lastId, index },
    };
    return { recipe: loaded.recipe, run, source };
  }

  private noteEvictedShape(): void {
    this.evictedShapes += 1;
    if (this.evictedShapes === evictionsBeforeWarning)
      warnOnce(
        `The batches have more shapes than the ${this.held.length} that workers keep compiled, so the model is recompiled again and again, which is slow. Pad the batches to a few lengths.`,
      );
  }

  private async write(recipe: string): Promise<LoadedRecipe> {
    // The hash of a recipe is that of its text with these line ends.
    const text = recipe.replaceAll('\r\n', '\n');
    const file =
      this.lastId === 0 ? this.recipeFile : join(this.folder, nameRecipeFile(sha256(text)));
    // A worker may be reading a file that exists.
    if (!(await exists(file))) await onDisk(file, () => writeFile(file, text));
    return loadRecipe(file);
  }
}
