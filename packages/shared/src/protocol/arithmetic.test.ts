import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkSwitchList, isSwitchOn, optionToTurnOff } from './arithmetic.ts';

describe('--arithmetic-without', () => {
  test('turns off the switches that it names, and no others', () => {
    const statesWithout = (arithmeticWithout?: string): boolean[] =>
      (['sumsShardsOnGpu', 'pinsCudnnEngine'] as const).map((name) =>
        isSwitchOn({ arithmeticWithout }, name),
      );
    assert.deepEqual(statesWithout(), [true, true]);
    assert.deepEqual(statesWithout('pinsCudnnEngine'), [true, false]);
    assert.deepEqual(statesWithout('sumsShardsOnGpu,pinsCudnnEngine'), [false, false]);
  });

  test('is advised together with the switch that is off already', () => {
    assert.equal(
      optionToTurnOff('pinsCudnnEngine').print(),
      '--arithmetic-without pinsCudnnEngine',
    );
    assert.equal(
      optionToTurnOff('pinsCudnnEngine', { arithmeticWithout: 'sumsShardsOnGpu' }).print(),
      '--arithmetic-without sumsShardsOnGpu,pinsCudnnEngine',
    );
  });

  test('sorts its switches, and refuses unknown ones', () => {
    assert.equal(
      checkSwitchList('--flag', 'pinsCudnnEngine,sumsShardsOnGpu,pinsCudnnEngine'),
      'sumsShardsOnGpu,pinsCudnnEngine',
    );
    for (const value of ['', 'pinsCudnnEngine,', 'pinscudnnengine', 'toString', 7])
      assert.throws(
        () => checkSwitchList('--flag', value),
        /The switches are sumsShardsOnGpu, pinsCudnnEngine\./,
      );
  });
});
