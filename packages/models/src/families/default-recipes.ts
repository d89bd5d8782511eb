/** The built-in recipe for each task, which a run without `--recipe` gets. */
export const defaultRecipes = {
  /** MNIST, and images of its size. */
  mnist: 'conv-gan',
  /**
   * For runs and weights that began with it, and for private runs: a gradient penalty would have
   * them clipped one sample at a time.
   */
  denseMnist: 'gan',
  images: 'pictures',
  /** Only advised: it downloads a base. */
  fewImages: 'stylegan',
  text: 'gpt',
  /** A pretrained language model. */
  languageModel: 'llama',
  /** A table, one column of which is predicted. */
  table: 'numbers',
  /** Arrays of numbers, which are generated. */
  arrays: 'points',
} as const;
