/**
 * `node command-functions.mjs FUNCTION SIZE [PATH...]`: a program that calls one of Lockstep's
 * functions again and again, and prints the time of a call.
 */
import { readFileSync } from 'node:fs';
import * as lockstep from '@lockstep/coordinator';

/** As in peers/command_peers.py. */
const warmUpSeconds = 0.5;
const measuredSeconds = 1;

/** An LSTM and its data, in a script that chooses no backend. */
async function sequenceTask(count) {
  const tf = await import('@tensorflow/tfjs');
  const inputShape = [20, 16];
  const model = tf.sequential({
    layers: [
      tf.layers.lstm({ inputShape, units: 64, recurrentInitializer: 'glorotNormal' }),
      tf.layers.dense({ units: 10, activation: 'softmax' }),
    ],
  });
  model.compile({ optimizer: 'adam', loss: 'categoricalCrossentropy' });
  const args = { lockstep: { bind: 'tcp://127.0.0.1:0', metricsPort: 0 } };
  return {
    model,
    x: tf.randomUniform([count, ...inputShape]),
    y: tf.ones([count, 10]).div(10),
    args,
  };
}

/** Each loads what it needs, and returns the call that is timed. */
const functions = {
  async loadPredictor(_, runDir, table) {
    const predictor = await lockstep.loadPredictor(await lockstep.loadTensorFlow(), runDir);
    const [names, ...lines] = readFileSync(table, 'utf8')
      .trim()
      .split('\n')
      .map((line) => line.split(','));
    const valueOf = (cell) => (Number.isNaN(Number(cell)) ? cell : Number(cell));
    const rows = lines.map((cells) =>
      Object.fromEntries(cells.map((cell, index) => [names[index], valueOf(cell)])),
    );
    return () => predictor.predict(rows);
  },
  async loadGenerator(count, runDir) {
    const generator = await lockstep.loadGenerator(await lockstep.loadTensorFlow(), runDir);
    return async (seed) => {
      const { images } = await generator.generate({ seed, count });
      return images.map(({ pixels }) => pixels);
    };
  },
  async predict(count) {
    const { model, x, args } = await sequenceTask(count);
    return async () => (await lockstep.predict(model, x, args)).dispose();
  },
  async evaluate(count) {
    const { model, x, y, args } = await sequenceTask(count);
    return async () => (await lockstep.evaluate(model, x, y, args)).dispose();
  },
};

/** The processor time of this process and its workers so far. */
function processorSeconds() {
  const workers = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').match(/\d+/g);
  return [process.pid, ...(workers ?? [])].reduce((sum, pid) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
    return sum + (Number(fields[11]) + Number(fields[12])) / 100;
  }, 0);
}

async function timeCalls(call, seconds) {
  const secondsBefore = processorSeconds();
  const startMs = performance.now();
  let calls = 0;
  while (performance.now() - startMs < 1000 * seconds) {
    await call(calls);
    calls += 1;
  }
  return {
    clockSeconds: (performance.now() - startMs) / 1000 / calls,
    processorSeconds: (processorSeconds() - secondsBefore) / calls,
  };
}

const [name, size, ...paths] = process.argv.slice(2);
const call = await functions[name](Number(size), ...paths);
// The first call starts workers, and waits for the compiler.
await call(0);
await timeCalls(call, warmUpSeconds);
console.log(JSON.stringify(await timeCalls(call, measuredSeconds)));
