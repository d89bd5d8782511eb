/** Serves requests that each have their own settings. */
import { type Settings, textGenerator, type Tf } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { type Requests, trackRequests } from './requests.ts';
import { type ChangedModel, createSettingsChanger } from './sampling-settings.ts';
import { openSampling, type Sampling } from './sampling.ts';

type Use<Result> = (model: StoredRun, generate: Sampling['generate']) => Promise<Result>;

export interface TunedSampling {
  /** Calls `use` with the model that has these settings. */
  readonly withSettings: <Result>(settings: Settings, use: Use<Result>) => Promise<Result>;
  /** No request may be under way. */
  readonly dispose: () => void;
}

interface Writer extends Requests {
  /** The hash of its recipe, which covers the settings. */
  readonly hash: string;
  readonly model: StoredRun;
  readonly generate: Sampling['generate'];
}

/**
 * Requests share the compiled networks. For tokens, the recipe's own function is compiled too, with
 * its settings: so other settings get their own code, of which the latest is kept.
 */
export function openTunedSampling(tf: Tf, run: StoredRun): TunedSampling {
  const sampling = openSampling(tf, run);
  const change = createSettingsChanger(tf, run, true);
  let latest: Writer | undefined;
  function writerFor({ model, dispose }: ChangedModel): Writer {
    const { hash } = model.settings.recipe;
    if (latest?.hash === hash) {
      dispose();
      return latest;
    }
    void latest?.dispose();
    const own = openSampling(tf, model);
    const requests = trackRequests('generator', () => [own.dispose(), dispose()]);
    return (latest = { ...requests, hash, model, generate: own.generate });
  }
  return {
    async withSettings(settings, use) {
      const changed = await change(settings);
      const { model } = changed;
      if (model !== run && textGenerator(model.recipe) !== undefined) {
        const writer = writerFor(changed);
        return writer.serve(() => use(writer.model, writer.generate));
      }
      return use(model, (job) => sampling.generate(job, model.recipe)).finally(changed.dispose);
    },
    dispose() {
      void latest?.dispose();
      sampling.dispose();
    },
  };
}
