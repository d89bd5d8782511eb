import { isLong } from '../support/form.ts';
import { computations } from './computations.ts';
import { conformance } from './suite.ts';

/** A GPU in software compiles shaders for each shape, so the short form has a third of these. */
const inManyShapes = /^(dense|matMul) \d|conv2d/;

await conformance('webgpu', {
  required: process.env['LOCKSTEP_REQUIRE_WEBGPU'] === '1',
  tried: computations.filter(
    ({ name }, index) => isLong || !inManyShapes.test(name) || index % 3 === 0,
  ),
});
