import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { dateOf, featuresOfDate } from './table-dates.ts';

describe('dates in tables', () => {
  test('parses different notations of one moment to the same value', () => {
    const days = [
      '2021-04-13',
      '2021/4/13',
      '20210413',
      '13.04.2021',
      '13/4/21',
      '13-Apr-21',
      '13 April 2021',
      'Tue, Apr 13th, 2021',
    ];
    const times = ['T15:30:00Z', ' 15:30', ' 3:30 PM', ' 15:30:00.250+02:00', ', 15:30:00 UTC'];
    for (const day of days) {
      assert.equal(dateOf(day, 'dmy'), Date.UTC(2021, 3, 13), day);
      for (const time of times)
        assert.equal(dateOf(day + time, 'dmy'), Date.UTC(2021, 3, 13, 15, 30), day + time);
    }
    assert.equal(dateOf('4/13/2021 12:05 am', 'mdy'), Date.UTC(2021, 3, 13, 0, 5));
    assert.deepEqual(featuresOfDate(Date.UTC(1970, 0, 5, 12)), [4.5, 1, 5, 0, 12]);
  });

  test('rejects days that are not in the calendar', () => {
    for (const cell of [
      '2021-02-30',
      '4/13/2021',
      '1.2.3',
      '10-14',
      'Maybe 2020',
      '25:61',
      '2021-13',
      '1-0-21',
      '',
    ])
      assert.equal(dateOf(cell, 'dmy'), undefined, cell);
  });
});
