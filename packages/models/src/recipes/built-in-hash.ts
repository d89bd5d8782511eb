/**
 * The hash of a built-in recipe. Runs store it, and workers compare it: equal hashes promise equal
 * numbers, in all versions of Lockstep.
 *
 * It covers the settings of the recipe, not its functions. If these give other numbers than before,
 * its hash needs another edition than 1.
 */
import { type Recipe, type Settings, sha256, withoutCounts } from '@lockstep/shared';

/**
 * Hashes that recipes got from Lockstep 0.1.0, by their hashes now. They are kept while the recipes
 * give the same numbers.
 */
const formerHashes: Readonly<Record<string, string>> = {
  '1699f50d1b9ea944a8b2ef8cc9aa212f6f2c764751f9f7a44aef7c9adc240ecd':
    'f369c3aad83a459581190b4ea6a16fdd5d5cd2aa37b418bef1da9149052c75f6', // aae
  '3d9e5c5dc144733dff8464f0cda2a7d43c4f9b0e35cafa1c358a2fa3ae57d094':
    'd698d348e31eda73a04141e51960c14958770474802bb7bbba7b09c49f4fc6a0', // gan
  '3709141c0a88ac6c72214324b57032314f707353b41cf86500ca155584821493':
    'e5159c5c9d576ef35f52b5d5be87761b2b9b9feeb9837040eae30d089e2917be', // gan-seed
  '0186bbeb9ca2d4b1a9344390bb408458a405494772fcf230c08395d34d92782d':
    'eb3ad474425c85ef74d2a9fec78a6db2745dea0f0a58ca3f0c75132318945d47', // dcgan
  '5597384795e478a420b3f8eab14a337eef91849f867459510ca0351483706681':
    'ae255d0da63fd3760de108c224e09c0efd2cbf6163467fc65898ad01c5eae319', // wgan-gp
  b20b1533a4f46ef238e62fa702638b261198a88087c81a1df1a810242b88c6d9:
    'b54a10e766cb2e294e18446a858063fe0ffb429c07a5266c39e84f637924eda7', // conditional-gan
  fef78ed25eca14e18cd754f530fdb5b6cf8433b366221a5c133b9f310d632c07:
    '99798f87e107fcaccde22d6cfc5e6e02b396c116ec43c3390a2c86fcf78fff94', // vae
  '417cc374057771441c741d8be4f7ec81195125c476ddc25a5238bd8b01e8005e':
    '83b86df7e566b06c7d9485f8910a5c61fcb9123ae117b95eed29741066209335', // classifier
};

/**
 * Returns the hash by which runs know a built-in recipe. `recipeSettings`: the settings that a recipe
 * function got.
 */
export function builtInHash(recipe: Recipe, recipeSettings: Settings = {}): string {
  const { name, data, real, inputs, phases, optimizers, spectralNormalization } = recipe;
  const settings = {
    name,
    data: data && withoutCounts(data),
    real,
    inputs,
    networks: Object.keys(recipe.networks),
    phases,
    optimizers,
    spectralNormalization,
  };
  // Stored runs of these recipes may lack this setting, and then compute otherwise than its default
  // does.
  const edition =
    (name === 'pictures' && 'gate' in recipeSettings) ||
    (name === 'table' && 'degree' in recipeSettings)
      ? 2
      : 1;
  const hash = sha256(`built-in, edition ${edition} ${JSON.stringify(settings)}`);
  return formerHashes[hash] ?? hash;
}

/**
 * Whether a run's settings were the defaults when it began: those are no part of its hash. Stored
 * runs of `conv-gan` without `decay` began with another default depth.
 */
export function areDefaults(name: string, stored: Settings, present: Settings): boolean {
  const defaults: Settings =
    name === 'conv-gan' && !('decay' in stored) ? { width: 16, depth: 0 } : present;
  return Object.entries(stored).every(([setting, value]) => defaults[setting] === value);
}
