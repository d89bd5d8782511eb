// A small network between the frozen embeddings of a language model: it predicts each token from the one before (docs/guides/pretrained-models.md).
//
//   coordinator --spawn --recipe examples/head-on-base.mjs --init-from hf:HuggingFaceTB/SmolLM2-135M-Instruct --data book.txt
const embeddings = 'model.embed_tokens.weight';

export default ({ base: { config } }) => ({
  name: 'head-on-base',
  batchSize: 16,
  epochs: 1,
  data: { tokens: { shape: [17], dtype: 'int32', classes: config.vocab_size } },
  inputs: {},
  bases: { base: {} },
  networks: {
    head: (tf) =>
      tf.sequential({ layers: [tf.layers.dense({ name: 'mix', units: config.hidden_size, inputShape: [config.hidden_size] })] }),
  },
  phases: [
    {
      name: 'predict',
      updates: 'head',
      inputs: ['tokens'],
      loss({ tf, networks: { base, head }, tokens }) {
        const [before, next] = [0, 1].map((start) => tf.reshape(tf.slice(tokens, [0, start], [-1, 16]), [-1]));
        const logits = base.linear(head(base.embedding(before, embeddings)), embeddings);
        return { loss: tf.losses.softmaxCrossEntropy(tf.oneHot(next, config.vocab_size), logits) };
      },
    },
  ],
  optimizers: { head: { kind: 'adam', learningRate: 0.003 } },
});
