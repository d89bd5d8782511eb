// A script that makes many small calls, for the benchmark `fit`. Its argument is `fit` or
// `model.fit`. It prints the seconds of each call after the first, by the kind of call.
import { setTimeout as sleep } from 'node:timers/promises';
import { fit, loadTensorFlow } from '@lockstep/coordinator';

const way = process.argv[2];
const tf = await loadTensorFlow({ backend: 'tensorflow' });

function build(learningRate) {
  const { dense } = tf.layers;
  const model = tf.sequential({
    layers: [dense({ inputShape: [12], units: 50, activation: 'relu' }), dense({ units: 1 })],
  });
  model.compile({ optimizer: tf.train.adam(learningRate), loss: 'meanSquaredError' });
  return model;
}

async function secondsOf(model, batchSize) {
  const [x, y] = [12, 1].map((width) => tf.randomUniform([batchSize, width], 0, 1, 'float32', 1));
  const args = { batchSize, verbose: 0 };
  const startMs = performance.now();
  await (way === 'fit'
    ? fit(model, x, y, { ...args, lockstep: { backend: 'tensorflow' } })
    : model.fit(x, y, args));
  return (performance.now() - startMs) / 1000;
}

const model = build(0.01);
const seconds = { pause: [], sizes: [], models: [] };
await secondsOf(model, 32);
for (let call = 0; call < 3; call += 1) {
  await sleep(1500);
  seconds.pause.push(await secondsOf(model, 32));
}
for (let call = 1; call <= 20; call += 1)
  seconds.models.push(await secondsOf(build(0.01 / call), 32));
for (let call = 1; call <= 20; call += 1)
  seconds.sizes.push(await secondsOf(model, 5 + ((call * 37) % 100)));
console.log(JSON.stringify(seconds));
