import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { judgedMetric, judgedValue, orderedMetric, orderOfMetric } from './metric-order.ts';

const orders = {
  min: `loss valLoss squaredError errorRate mae val_mae valMAE MAE mse rmse perplexity distance bitsPerDimension bits_per_byte nll negativeLogLikelihood
    crossEntropy logLoss wer fid meanDistance`,
  max: `accuracy val_acc top5 top5Accuracy auc rocAUC AUC f1 F1 f1_score score precision recall recallAt10 mAP mIoU IoU psnr ssim r2 elbo
    logLikelihood neg_mean_squared_error`,
  unknown:
    'reconstruction brierScore foo size ratio label entropy chance penaltyScore smell macerated',
};

describe('metric order', () => {
  test('infers from well-known metric names whether higher is better', () => {
    for (const [order, names] of Object.entries(orders))
      for (const name of names.trim().split(/\s+/))
        assert.equal(orderOfMetric(name) ?? 'unknown', order, name);
  });

  test('uses the given order, infers it from the name, or demands one', () => {
    const ordered = (value: unknown) => orderedMetric('--keep-best', value);
    assert.equal(ordered('val/foo:min'), 'val/foo:min');
    assert.equal(ordered('accuracy:min'), 'accuracy:min');
    assert.equal(ordered('test/val_mae'), 'test/val_mae:min');
    assert.throws(() => ordered('reconstruction'), {
      code: 'usage',
      message: /Give reconstruction:min or reconstruction:max/,
    });
    for (const value of ['', 'a b', 'x:most', 3])
      assert.throws(() => ordered(value), { code: 'usage', message: /takes the name of a metric/ });
  });

  test('val_loss means the validation loss, unless a metric has that name', () => {
    const valueOf = (metric: string, metrics: Record<string, number>) =>
      judgedValue(judgedMetric(metric)!, { evaluation: 'test', metrics });
    assert.equal(valueOf('val_loss', { loss: 1 }), 1);
    assert.equal(valueOf('test/val_loss', { loss: 1, val_loss: 2 }), 2);
    assert.equal(valueOf('val_accuracy', { loss: 1 }), undefined);
    assert.equal(valueOf('train/loss', { loss: 1 }), undefined);
  });
});
