/** `node first-step-script.mjs MODEL`: a script that chooses no backend, and trains two steps with `fit`. */
import { readFileSync } from 'node:fs';
import * as tf from '@tensorflow/tfjs';
import { fit } from '@lockstep/coordinator';
import { buildModel, drawSamples, tasks } from './first-step-models.mjs';

const readProcess = (pid, file) => readFileSync(`/proc/${pid}/${file}`, 'utf8');
function secondsOf(pid) {
  const fields = readProcess(pid, 'stat').split(') ').at(-1).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

const name = process.argv[2];
const { batchSize, classes, ...shapes } = tasks[name];
const importSeconds = secondsOf('self');
const model = buildModel(tf, name);
const loss = classes === undefined ? 'meanSquaredError' : 'sparseCategoricalCrossentropy';
model.compile({ optimizer: tf.train.sgd(1e-3), loss });
const samples = drawSamples(tasks[name], 2 * batchSize);
const [x, y] = ['x', 'y'].map((key) => tf.tensor(samples[key], [2 * batchSize, ...shapes[key]]));
const buildSeconds = secondsOf('self') - importSeconds;

const lockstep = { backend: 'jit', workers: 1, workerThreads: 1, shards: 1 };
await fit(model, x, y, { batchSize, verbose: 0, lockstep });
const worker = readProcess('self', `task/${process.pid}/children`).trim();
const seconds = secondsOf('self') - buildSeconds + secondsOf(worker);
const bytes = 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(readProcess(worker, 'status'))[1]);
console.log(JSON.stringify({ seconds, bytes }));
