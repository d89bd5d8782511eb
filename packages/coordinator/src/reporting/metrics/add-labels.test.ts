import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Gauge, Registry } from 'prom-client';
import { addLabels } from './add-labels.ts';

test("addLabels matches prom-client's default labels for any label value", async () => {
  for (const text of ['gan', '', 'a b} 1', '",role="x', 'back\\', 'two\nlines\r', '$& é\u2028']) {
    const registry = new Registry();
    const common = { help: 'Test 1', registers: [registry] };
    new Gauge({ ...common, name: 'bare' }).set(Infinity);
    const gauge = new Gauge({ ...common, name: 'labelled', labelNames: ['name', 'run_id'] });
    gauge.set({ name: text }, -1e-9);
    gauge.set({ run_id: 'own' }, 1);
    const labels = { run_id: text, role: 'coordinator' };
    const added = addLabels(await registry.metrics(), labels);
    registry.setDefaultLabels(labels);
    assert.equal(added, await registry.metrics());
  }
});
