/** `lockstep/node` gives a script tfjs-node, which npm has installed without its addon. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { launch, temporaryDirectory } from '../support/harness.ts';
import { requireBuild } from '../support/tensorflow.ts';

test("a script's tf supports file://, decodeImage and the faster gradients", async (t) => {
  if (!requireBuild(t)) return;
  const script = `
    import { node } from '@lockstep/coordinator/node';
    import * as tf from '@tensorflow/tfjs-node';
    const url = 'file://' + process.argv[1];
    await tf.sequential({ layers: [tf.layers.dense({ units: 2, inputShape: [1] })] }).save(url);
    const model = await tf.loadLayersModel(url + '/model.json');
    const png = await tf.node.encodePng(tf.tensor3d([1, 2, 3, 4, 5, 6], [1, 2, 3], 'int32'));
    console.log(tf.getBackend(), model.countParams(), node.decodeImage(png).dataSync().join());
    console.log('log level', process.env.TF_CPP_MIN_LOG_LEVEL);
    const loss = (x) => tf.relu(tf.tile(x, [100])).sum();
    const { result, kernelNames } = await tf.profile(() => tf.grad(loss)(tf.tensor([-1, 2])));
    console.log(result.dataSync().join(), ['Slice', 'ReluGrad'].filter((name) => kernelNames.includes(name)).join());`;
  const command = [process.execPath, '--input-type=module', '--eval', script] as const;
  const { exited, output } = launch(t, [...command, await temporaryDirectory(t)]);
  assert.equal((await exited).code, 0, output());
  assert.match(output(), /^tensorflow 4 1,2,3,4,5,6$/m);
  assert.match(output(), /^log level undefined$/m);
  assert.doesNotMatch(output(), /[IW] tensorflow\//);
  assert.match(output(), /^0,100 ReluGrad$/m);
});
