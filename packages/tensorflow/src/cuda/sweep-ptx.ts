/** Writes a sweep as a kernel in PTX, with the bits that it has on a CPU. Each thread has one element. */
import { maximumArrays, type Sweep } from '@lockstep/shared';

/** The bytes in the kernel's parameter at which these begin. The arrays' addresses come first. */
export const countAt = 8 * maximumArrays;
export const constantsAt = countAt + 4;
export const parameterBytes = constantsAt + 4 * 15;

/** Without `ftz`, denormals are kept. Without `rn`, the driver could fuse a product and a sum. */
const instructions = {
  add: 'add.rn.f32',
  subtract: 'sub.rn.f32',
  multiply: 'mul.rn.f32',
  divide: 'div.rn.f32',
  sqrt: 'sqrt.rn.f32',
} as const;

/** A GPU is as fast with denormals as with other numbers, so guards are ignored. */
function writeStep(step: Sweep['steps'][number], position: number): string {
  const result = `%f${position}`;
  const [a, b, then, otherwise] = step.from.map((each) => `%f${each}`);
  const locate = (array: number): string =>
    `ld.param.u64 %at, [call+${8 * array}]; add.s64 %at, %at, %bytes;`;
  switch (step.op) {
    case 'load':
      return `${locate(step.index)} ld.global.f32 ${result}, [%at];`;
    case 'store':
      return `${locate(step.index)} st.global.f32 [%at], ${a};`;
    case 'constant':
      return `ld.param.f32 ${result}, [call+${constantsAt + 4 * step.index}];`;
    case 'ifLess':
      return `setp.lt.f32 %holds, ${a}, ${b}; selp.f32 ${result}, ${then}, ${otherwise}, %holds;`;
    default:
      return `${instructions[step.op]} ${result}, ${b === undefined ? a : `${a}, ${b}`};`;
  }
}

/** Returns a module with the one kernel `sweep`. */
export const writeSweepPtx = ({ steps }: Sweep): string => `
.version 6.0
.target sm_60
.address_size 64
.visible .entry sweep(.param .align 8 .b8 call[${parameterBytes}])
{
.reg .f32 %f<${steps.length}>;
.reg .b32 %block, %threads, %item, %count;
.reg .b64 %bytes, %at;
.reg .pred %holds;
mov.u32 %block, %ctaid.x; mov.u32 %threads, %ntid.x; mov.u32 %item, %tid.x;
mad.lo.s32 %item, %block, %threads, %item;
ld.param.u32 %count, [call+${countAt}];
setp.ge.u32 %holds, %item, %count;
@%holds ret;
mul.wide.u32 %bytes, %item, 4;
${steps.map(writeStep).join('\n')}
ret;
}
`;
