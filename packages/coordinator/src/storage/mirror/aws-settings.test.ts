import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { findS3Setting } from './aws-settings.ts';

describe('findS3Setting', () => {
  test('reads only the s3 block of the chosen profile', () => {
    const text = [
      '[default]',
      's3 =',
      '  # addressing_style = auto',
      '  max_concurrent_requests = 4',
      '',
      '\taddressing_style=path ; for the lab',
      '[profile "far away"]',
      '  s3 =',
      '    addressing_style = virtual',
      '  addressing_style = path',
      '[profile other]',
      'ec2 =',
      '  addressing_style = path',
    ].join('\r\n');
    assert.deepEqual(
      ['default', 'far away', 'other', 'missing'].map((profile) =>
        findS3Setting(text, profile, 'addressing_style'),
      ),
      ['path', 'virtual', undefined, undefined],
    );
  });
});
