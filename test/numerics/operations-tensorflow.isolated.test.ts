import { operationProperties } from './operation-properties.ts';

await operationProperties('tensorflow', {
  required: process.env['LOCKSTEP_REQUIRE_NATIVE'] === '1',
});
