/** Generated from packages/tensorflow/cuda/kernels.cu by `npm run ptx`: do not edit. */
export const kernelsPtx: string = `
.version 6.0
.target sm_60
.address_size 64
.visible .entry multiply(
.param .align 8 .b8 multiply_param_0[64]
)
{
.reg .pred %p<2>;
.reg .f32 %f<3>;
.reg .b32 %r<21>;
.reg .f64 %fd<4>;
.reg .b64 %rd<7>;
ld.param.v2.u32 {%r10, %r11}, [multiply_param_0+32];
ld.param.f64 %fd1, [multiply_param_0+24];
ld.param.u64 %rd1, [multiply_param_0];
mov.u32 %r18, %ntid.x;
mov.u32 %r19, %ctaid.x;
mov.u32 %r20, %tid.x;
mad.lo.s32 %r1, %r19, %r18, %r20;
setp.ge.u32 %p1, %r1, %r10;
@%p1 bra $L__BB0_2;
cvta.to.global.u64 %rd4, %rd1;
mul.wide.u32 %rd5, %r1, 4;
add.s64 %rd6, %rd4, %rd5;
ld.global.f32 %f1, [%rd6];
cvt.f64.f32 %fd2, %f1;
mul.rn.f64 %fd3, %fd1, %fd2;
cvt.rn.f32.f64 %f2, %fd3;
st.global.f32 [%rd6], %f2;
$L__BB0_2:
ret;
}
.visible .entry roundToBfloat16(
.param .align 8 .b8 roundToBfloat16_param_0[64]
)
{
.reg .pred %p<3>;
.reg .f32 %f<4>;
.reg .b32 %r<13>;
.reg .b64 %rd<9>;
ld.param.v2.u32 {%r2, %r3}, [roundToBfloat16_param_0+32];
ld.param.u64 %rd2, [roundToBfloat16_param_0+8];
ld.param.u64 %rd1, [roundToBfloat16_param_0];
mov.u32 %r5, %ntid.x;
mov.u32 %r6, %ctaid.x;
mov.u32 %r7, %tid.x;
mad.lo.s32 %r1, %r6, %r5, %r7;
setp.ge.u32 %p1, %r1, %r2;
@%p1 bra $L__BB1_2;
cvta.to.global.u64 %rd4, %rd2;
cvta.to.global.u64 %rd5, %rd1;
mul.wide.u32 %rd6, %r1, 4;
add.s64 %rd7, %rd4, %rd6;
ld.global.f32 %f1, [%rd7];
mov.b32 %r8, %f1;
setp.nan.f32 %p2, %f1, %f1;
bfe.u32 %r9, %r8, 16, 1;
add.s32 %r10, %r8, %r9;
add.s32 %r11, %r10, 32767;
and.b32 %r12, %r11, -65536;
mov.b32 %f2, %r12;
selp.f32 %f3, 0fFFFF0000, %f2, %p2;
add.s64 %rd8, %rd5, %rd6;
st.global.f32 [%rd8], %f3;
$L__BB1_2:
ret;
}
.visible .entry roundToBytes(
.param .align 8 .b8 roundToBytes_param_0[64]
)
{
.reg .pred %p<10>;
.reg .f32 %f<18>;
.reg .b32 %r<55>;
.reg .f64 %fd<2>;
.reg .b64 %rd<29>;
ld.param.v2.u32 {%r23, %r24}, [roundToBytes_param_0+32];
ld.param.v2.u32 {%r25, %r26}, [roundToBytes_param_0+40];
ld.param.u64 %rd19, [roundToBytes_param_0+8];
ld.param.u64 %rd18, [roundToBytes_param_0];
cvta.to.global.u64 %rd1, %rd18;
cvta.to.global.u64 %rd2, %rd19;
mov.u32 %r31, %ntid.x;
mov.u32 %r32, %ctaid.x;
mov.u32 %r33, %tid.x;
mad.lo.s32 %r1, %r32, %r31, %r33;
setp.ge.u32 %p1, %r1, %r23;
@%p1 bra $L__BB2_10;
shl.b32 %r53, %r1, 5;
add.s32 %r34, %r53, 32;
min.u32 %r4, %r34, %r25;
setp.eq.s32 %p2, %r24, 1;
selp.b32 %r52, 41, 30, %p2;
setp.ge.u32 %p3, %r53, %r4;
@%p3 bra $L__BB2_4;
mul.wide.u32 %rd21, %r53, 4;
add.s64 %rd24, %rd2, %rd21;
mov.u32 %r50, %r53;
$L__BB2_3:
.pragma "nounroll";
ld.global.u32 %r35, [%rd24];
bfe.u32 %r36, %r35, 23, 8;
max.u32 %r52, %r52, %r36;
add.s64 %rd24, %rd24, 4;
add.s32 %r50, %r50, 1;
setp.lt.u32 %p4, %r50, %r4;
@%p4 bra $L__BB2_3;
$L__BB2_4:
shl.b32 %r37, %r52, 23;
mov.u32 %r38, -2113929216;
sub.s32 %r39, %r38, %r37;
mov.b32 %f1, %r39;
add.s32 %r40, %r37, -50331648;
setp.eq.s32 %p5, %r52, 255;
selp.b32 %r41, 2143289344, %r40, %p5;
mov.b32 %f2, %r41;
@%p3 bra $L__BB2_10;
@%p2 bra $L__BB2_8;
bra.uni $L__BB2_6;
$L__BB2_8:
mul.wide.u32 %rd23, %r53, 4;
add.s64 %rd28, %rd1, %rd23;
add.s64 %rd27, %rd2, %rd23;
$L__BB2_9:
.pragma "nounroll";
ld.global.f32 %f8, [%rd27];
mul.rn.f32 %f9, %f8, %f1;
mov.b32 %r46, %f9;
and.b32 %r47, %r46, 2139095040;
max.u32 %r48, %r47, 998244352;
add.s32 %r49, %r48, 171966464;
mov.b32 %f10, %r49;
add.rn.f32 %f11, %f9, %f10;
sub.rn.f32 %f12, %f11, %f10;
mov.f32 %f13, 0f42F00000;
min.f32 %f14, %f13, %f12;
mov.f32 %f15, 0fC2F00000;
max.f32 %f16, %f15, %f14;
mul.rn.f32 %f17, %f16, %f2;
st.global.f32 [%rd28], %f17;
add.s64 %rd28, %rd28, 4;
add.s64 %rd27, %rd27, 4;
add.s32 %r53, %r53, 1;
setp.lt.u32 %p9, %r53, %r4;
@%p9 bra $L__BB2_9;
bra.uni $L__BB2_10;
$L__BB2_6:
mul.wide.u32 %rd22, %r53, 4;
add.s64 %rd26, %rd1, %rd22;
add.s64 %rd25, %rd2, %rd22;
$L__BB2_7:
.pragma "nounroll";
ld.global.f32 %f3, [%rd25];
mul.rn.f32 %f4, %f3, %f1;
add.rn.f32 %f5, %f4, 0f4B400000;
mov.b32 %r42, %f5;
add.s32 %r43, %r42, -1262485504;
min.s32 %r44, %r43, 127;
max.s32 %r45, %r44, -127;
cvt.rn.f32.s32 %f6, %r45;
mul.rn.f32 %f7, %f6, %f2;
st.global.f32 [%rd26], %f7;
add.s64 %rd26, %rd26, 4;
add.s64 %rd25, %rd25, 4;
add.s32 %r53, %r53, 1;
setp.lt.u32 %p8, %r53, %r4;
@%p8 bra $L__BB2_7;
$L__BB2_10:
ret;
}
.visible .entry squares(
.param .align 8 .b8 squares_param_0[64]
)
{
.reg .pred %p<7>;
.reg .f32 %f<10>;
.reg .b32 %r<52>;
.reg .f64 %fd<43>;
.reg .b64 %rd<20>;
ld.param.v2.u32 {%r23, %r24}, [squares_param_0+32];
ld.param.v2.u32 {%r25, %r26}, [squares_param_0+40];
ld.param.u64 %rd7, [squares_param_0+8];
ld.param.u64 %rd6, [squares_param_0];
cvta.to.global.u64 %rd4, %rd7;
mov.u32 %r31, %ntid.x;
mov.u32 %r32, %ctaid.x;
mov.u32 %r33, %tid.x;
mad.lo.s32 %r1, %r32, %r31, %r33;
setp.ge.u32 %p1, %r1, %r23;
@%p1 bra $L__BB3_9;
shr.u32 %r34, %r1, 3;
shl.b32 %r35, %r34, 13;
sub.s32 %r36, %r25, %r35;
min.u32 %r37, %r36, 8192;
and.b32 %r38, %r1, 7;
xor.b32 %r39, %r38, 7;
add.s32 %r40, %r39, %r37;
shr.u32 %r2, %r40, 3;
bfi.b32 %r41, %r34, %r38, 13, 19;
cvt.u64.u32 %rd5, %r41;
setp.eq.s32 %p2, %r2, 0;
mov.f64 %fd42, 0d0000000000000000;
@%p2 bra $L__BB3_8;
add.s32 %r43, %r2, -1;
and.b32 %r51, %r2, 7;
setp.lt.u32 %p3, %r43, 7;
mov.f64 %fd42, 0d0000000000000000;
mov.u32 %r49, 0;
@%p3 bra $L__BB3_5;
sub.s32 %r4, %r51, %r2;
mov.f64 %fd42, 0d0000000000000000;
mov.u32 %r47, 0;
mov.u32 %r49, %r47;
$L__BB3_4:
.pragma "nounroll";
cvt.u64.u32 %rd9, %r47;
add.s64 %rd10, %rd5, %rd9;
shl.b64 %rd11, %rd10, 2;
add.s64 %rd12, %rd4, %rd11;
ld.global.f32 %f1, [%rd12];
cvt.f64.f32 %fd13, %f1;
mul.rn.f64 %fd14, %fd13, %fd13;
add.rn.f64 %fd15, %fd42, %fd14;
ld.global.f32 %f2, [%rd12+32];
cvt.f64.f32 %fd16, %f2;
mul.rn.f64 %fd17, %fd16, %fd16;
add.rn.f64 %fd18, %fd15, %fd17;
ld.global.f32 %f3, [%rd12+64];
cvt.f64.f32 %fd19, %f3;
mul.rn.f64 %fd20, %fd19, %fd19;
add.rn.f64 %fd21, %fd18, %fd20;
ld.global.f32 %f4, [%rd12+96];
cvt.f64.f32 %fd22, %f4;
mul.rn.f64 %fd23, %fd22, %fd22;
add.rn.f64 %fd24, %fd21, %fd23;
ld.global.f32 %f5, [%rd12+128];
cvt.f64.f32 %fd25, %f5;
mul.rn.f64 %fd26, %fd25, %fd25;
add.rn.f64 %fd27, %fd24, %fd26;
ld.global.f32 %f6, [%rd12+160];
cvt.f64.f32 %fd28, %f6;
mul.rn.f64 %fd29, %fd28, %fd28;
add.rn.f64 %fd30, %fd27, %fd29;
ld.global.f32 %f7, [%rd12+192];
cvt.f64.f32 %fd31, %f7;
mul.rn.f64 %fd32, %fd31, %fd31;
add.rn.f64 %fd33, %fd30, %fd32;
ld.global.f32 %f8, [%rd12+224];
cvt.f64.f32 %fd34, %f8;
mul.rn.f64 %fd35, %fd34, %fd34;
add.rn.f64 %fd42, %fd33, %fd35;
add.s32 %r47, %r47, 64;
add.s32 %r49, %r49, 8;
add.s32 %r46, %r4, %r49;
setp.ne.s32 %p4, %r46, 0;
@%p4 bra $L__BB3_4;
$L__BB3_5:
setp.eq.s32 %p5, %r51, 0;
@%p5 bra $L__BB3_8;
shl.b32 %r50, %r49, 3;
$L__BB3_7:
.pragma "nounroll";
cvt.u64.u32 %rd13, %r50;
add.s64 %rd14, %rd5, %rd13;
shl.b64 %rd15, %rd14, 2;
add.s64 %rd16, %rd4, %rd15;
ld.global.f32 %f9, [%rd16];
cvt.f64.f32 %fd36, %f9;
mul.rn.f64 %fd37, %fd36, %fd36;
add.rn.f64 %fd42, %fd42, %fd37;
add.s32 %r50, %r50, 8;
add.s32 %r51, %r51, -1;
setp.ne.s32 %p6, %r51, 0;
@%p6 bra $L__BB3_7;
$L__BB3_8:
cvta.to.global.u64 %rd17, %rd6;
mul.wide.u32 %rd18, %r1, 8;
add.s64 %rd19, %rd17, %rd18;
st.global.f64 [%rd19], %fd42;
$L__BB3_9:
ret;
}
.visible .entry scatter(
.param .align 8 .b8 scatter_param_0[64]
)
{
.reg .pred %p<6>;
.reg .f32 %f<5>;
.reg .b32 %r<18>;
.reg .b64 %rd<25>;
ld.param.u64 %rd3, [scatter_param_0+8];
ld.param.u64 %rd4, [scatter_param_0];
cvta.to.global.u64 %rd5, %rd4;
cvta.to.global.u64 %rd1, %rd3;
mov.u32 %r10, %ctaid.x;
mul.wide.u32 %rd6, %r10, 16;
add.s64 %rd7, %rd5, %rd6;
ld.global.u64 %rd8, [%rd7];
cvta.to.global.u64 %rd2, %rd8;
ld.global.v2.u32 {%r11, %r12}, [%rd7+8];
mov.u32 %r17, %tid.x;
setp.ge.u32 %p1, %r17, %r12;
@%p1 bra $L__BB4_6;
mov.u32 %r4, %ntid.x;
$L__BB4_2:
.pragma "nounroll";
add.s32 %r13, %r17, %r11;
mul.wide.u32 %rd9, %r13, 4;
add.s64 %rd10, %rd1, %rd9;
ld.global.f32 %f1, [%rd10];
mul.wide.u32 %rd11, %r17, 4;
add.s64 %rd12, %rd2, %rd11;
st.global.f32 [%rd12], %f1;
add.s32 %r6, %r17, %r4;
setp.ge.u32 %p2, %r6, %r12;
@%p2 bra $L__BB4_6;
add.s32 %r14, %r6, %r11;
mul.wide.u32 %rd13, %r14, 4;
add.s64 %rd14, %rd1, %rd13;
ld.global.f32 %f2, [%rd14];
mul.wide.u32 %rd15, %r6, 4;
add.s64 %rd16, %rd2, %rd15;
st.global.f32 [%rd16], %f2;
add.s32 %r7, %r6, %r4;
setp.ge.u32 %p3, %r7, %r12;
@%p3 bra $L__BB4_6;
add.s32 %r15, %r7, %r11;
mul.wide.u32 %rd17, %r15, 4;
add.s64 %rd18, %rd1, %rd17;
ld.global.f32 %f3, [%rd18];
mul.wide.u32 %rd19, %r7, 4;
add.s64 %rd20, %rd2, %rd19;
st.global.f32 [%rd20], %f3;
add.s32 %r8, %r7, %r4;
setp.ge.u32 %p4, %r8, %r12;
@%p4 bra $L__BB4_6;
add.s32 %r16, %r8, %r11;
mul.wide.u32 %rd21, %r16, 4;
add.s64 %rd22, %rd1, %rd21;
ld.global.f32 %f4, [%rd22];
mul.wide.u32 %rd23, %r8, 4;
add.s64 %rd24, %rd2, %rd23;
st.global.f32 [%rd24], %f4;
add.s32 %r17, %r8, %r4;
setp.lt.u32 %p5, %r17, %r12;
@%p5 bra $L__BB4_2;
$L__BB4_6:
ret;
}
.visible .entry lookUp(
.param .align 8 .b8 lookUp_param_0[64]
)
{
.reg .pred %p<2>;
.reg .f32 %f<2>;
.reg .b32 %r<22>;
.reg .f64 %fd<2>;
.reg .b64 %rd<13>;
ld.param.v2.u32 {%r10, %r11}, [lookUp_param_0+32];
ld.param.u64 %rd3, [lookUp_param_0+16];
ld.param.u64 %rd2, [lookUp_param_0+8];
ld.param.u64 %rd1, [lookUp_param_0];
mov.u32 %r18, %ntid.x;
mov.u32 %r19, %ctaid.x;
mov.u32 %r20, %tid.x;
mad.lo.s32 %r1, %r19, %r18, %r20;
setp.ge.u32 %p1, %r1, %r10;
@%p1 bra $L__BB5_2;
cvta.to.global.u64 %rd4, %rd3;
cvta.to.global.u64 %rd5, %rd2;
cvta.to.global.u64 %rd6, %rd1;
cvt.u64.u32 %rd7, %r1;
add.s64 %rd8, %rd5, %rd7;
ld.global.u8 %r21, [%rd8];
mul.wide.u32 %rd9, %r21, 4;
add.s64 %rd10, %rd4, %rd9;
ld.global.f32 %f1, [%rd10];
mul.wide.u32 %rd11, %r1, 4;
add.s64 %rd12, %rd6, %rd11;
st.global.f32 [%rd12], %f1;
$L__BB5_2:
ret;
}
.visible .entry noise(
.param .align 8 .b8 noise_param_0[64]
)
{
.reg .pred %p<32>;
.reg .f32 %f<25>;
.reg .b32 %r<120>;
.reg .f64 %fd<231>;
.reg .b64 %rd<13>;
ld.param.v2.u32 {%r39, %r40}, [noise_param_0+32];
ld.param.v2.u32 {%r117, %r116}, [noise_param_0+40];
ld.param.v2.u32 {%r112, %r44}, [noise_param_0+48];
ld.param.v2.u32 {%r111, %r46}, [noise_param_0+56];
ld.param.u64 %rd2, [noise_param_0];
cvta.to.global.u64 %rd1, %rd2;
mov.u32 %r47, %ntid.x;
mov.u32 %r48, %ctaid.x;
mov.u32 %r49, %tid.x;
mad.lo.s32 %r1, %r48, %r47, %r49;
setp.ge.u32 %p5, %r1, %r39;
@%p5 bra $L__BB6_39;
add.s32 %r51, %r46, 3;
shr.u32 %r52, %r51, 2;
div.u32 %r5, %r1, %r52;
mul.lo.s32 %r53, %r5, %r52;
sub.s32 %r6, %r1, %r53;
add.s32 %r113, %r5, %r44;
mov.u32 %r115, 0;
mov.u32 %r114, %r6;
$L__BB6_2:
.pragma "nounroll";
mov.u32 %r54, -845247145;
mul.hi.u32 %r55, %r54, %r113;
xor.b32 %r56, %r55, %r117;
xor.b32 %r18, %r56, %r112;
mul.lo.s32 %r112, %r113, -845247145;
mov.u32 %r57, -766435501;
mul.hi.u32 %r58, %r57, %r114;
xor.b32 %r59, %r58, %r116;
xor.b32 %r113, %r59, %r111;
mul.lo.s32 %r111, %r114, -766435501;
add.s32 %r117, %r117, -1640531527;
add.s32 %r116, %r116, -1150833019;
add.s32 %r115, %r115, 1;
setp.ne.s32 %p6, %r115, 10;
mov.u32 %r114, %r18;
@%p6 bra $L__BB6_2;
shr.u32 %r60, %r18, 8;
cvt.rn.f32.u32 %f13, %r60;
mul.rn.f32 %f24, %f13, 0f33800000;
shr.u32 %r61, %r112, 8;
cvt.rn.f32.u32 %f14, %r61;
mul.rn.f32 %f23, %f14, 0f33800000;
shr.u32 %r62, %r113, 8;
cvt.rn.f32.u32 %f15, %r62;
mul.rn.f32 %f22, %f15, 0f33800000;
shr.u32 %r63, %r111, 8;
cvt.rn.f32.u32 %f16, %r63;
mul.rn.f32 %f21, %f16, 0f33800000;
setp.ne.s32 %p7, %r40, 1;
@%p7 bra $L__BB6_31;
add.rn.f32 %f17, %f24, 0f33800000;
mov.b32 %r64, %f17;
add.s32 %r65, %r64, 4913952;
shr.u32 %r66, %r65, 23;
add.s32 %r67, %r66, -127;
cvt.rn.f64.s32 %fd1, %r67;
shl.b32 %r68, %r67, 23;
sub.s32 %r69, %r64, %r68;
mov.b32 %f18, %r69;
cvt.f64.f32 %fd2, %f18;
add.rn.f64 %fd3, %fd2, 0dBFF0000000000000;
add.rn.f64 %fd52, %fd3, 0d4000000000000000;
div.rn.f64 %fd4, %fd3, %fd52;
mul.rn.f64 %fd53, %fd4, %fd4;
mul.rn.f64 %fd54, %fd53, %fd53;
mul.rn.f64 %fd55, %fd54, 0d3FC39A09D078C69F;
add.rn.f64 %fd56, %fd55, 0d3FCC71C51D8E78AF;
mul.rn.f64 %fd57, %fd54, %fd56;
add.rn.f64 %fd58, %fd57, 0d3FD999999997FA04;
mul.rn.f64 %fd59, %fd54, %fd58;
mul.rn.f64 %fd60, %fd54, 0d3FC2F112DF3E5244;
add.rn.f64 %fd61, %fd60, 0d3FC7466496CB03DE;
mul.rn.f64 %fd62, %fd54, %fd61;
add.rn.f64 %fd63, %fd62, 0d3FD2492494229359;
mul.rn.f64 %fd64, %fd54, %fd63;
add.rn.f64 %fd65, %fd64, 0d3FE5555555555593;
mul.rn.f64 %fd66, %fd53, %fd65;
add.rn.f64 %fd5, %fd59, %fd66;
mul.rn.f64 %fd6, %fd1, 0d3DEA39EF35793C76;
mov.u32 %r70, 1073091706;
mov.u32 %r71, 0;
mov.b64 %fd7, {%r71, %r70};
setp.le.f64 %p9, %fd7, %fd2;
mov.pred %p30, -1;
@%p9 bra $L__BB6_6;
mov.u32 %r72, 1072085074;
mov.b64 %fd67, {%r71, %r72};
setp.gt.f64 %p30, %fd67, %fd2;
$L__BB6_6:
@%p30 bra $L__BB6_8;
bra.uni $L__BB6_7;
$L__BB6_8:
mul.rn.f64 %fd70, %fd3, 0d3FE0000000000000;
mul.rn.f64 %fd71, %fd3, %fd70;
add.rn.f64 %fd72, %fd71, %fd5;
mul.rn.f64 %fd73, %fd4, %fd72;
add.rn.f64 %fd74, %fd6, %fd73;
sub.rn.f64 %fd225, %fd71, %fd74;
bra.uni $L__BB6_9;
$L__BB6_7:
sub.rn.f64 %fd68, %fd3, %fd5;
mul.rn.f64 %fd69, %fd4, %fd68;
sub.rn.f64 %fd225, %fd69, %fd6;
$L__BB6_9:
sub.rn.f64 %fd75, %fd225, %fd3;
mul.rn.f64 %fd76, %fd1, 0d3FE62E42FEE00000;
sub.rn.f64 %fd11, %fd76, %fd75;
cvt.f64.f32 %fd77, %f23;
mul.rn.f64 %fd12, %fd77, 0d401921FB54442D18;
mov.u32 %r75, 1072243196;
mov.u32 %r118, 0;
mov.b64 %fd13, {%r118, %r75};
setp.ltu.f64 %p10, %fd12, %fd13;
@%p10 bra $L__BB6_11;
mul.rn.f64 %fd78, %fd12, 0d3FE45F306DC9C883;
add.rn.f64 %fd79, %fd78, 0d3FE0000000000000;
cvt.rzi.s32.f64 %r118, %fd79;
$L__BB6_11:
cvt.rn.f64.s32 %fd80, %r118;
mul.rn.f64 %fd81, %fd80, 0dBFF921FB54400000;
add.rn.f64 %fd82, %fd12, %fd81;
mul.rn.f64 %fd83, %fd80, 0d3DD0B4611A600000;
sub.rn.f64 %fd84, %fd82, %fd83;
mul.rn.f64 %fd85, %fd80, 0d3BA3198A2E037073;
sub.rn.f64 %fd86, %fd82, %fd84;
sub.rn.f64 %fd87, %fd86, %fd83;
sub.rn.f64 %fd88, %fd85, %fd87;
sub.rn.f64 %fd14, %fd84, %fd88;
sub.rn.f64 %fd89, %fd84, %fd14;
sub.rn.f64 %fd15, %fd89, %fd88;
mul.rn.f64 %fd16, %fd14, %fd14;
mul.rn.f64 %fd17, %fd14, %fd16;
mul.rn.f64 %fd90, %fd16, 0d3DE5D93A5ACFD57C;
add.rn.f64 %fd91, %fd90, 0dBE5AE5E68A2B9CEB;
mul.rn.f64 %fd92, %fd16, %fd91;
add.rn.f64 %fd93, %fd92, 0d3EC71DE357B1FE7D;
mul.rn.f64 %fd94, %fd16, %fd93;
add.rn.f64 %fd95, %fd94, 0dBF2A01A019C161D5;
mul.rn.f64 %fd96, %fd16, %fd95;
add.rn.f64 %fd18, %fd96, 0d3F8111111110F8A6;
setp.ge.f64 %p11, %fd12, %fd13;
@%p11 bra $L__BB6_13;
bra.uni $L__BB6_12;
$L__BB6_13:
mul.rn.f64 %fd100, %fd15, 0d3FE0000000000000;
mul.rn.f64 %fd101, %fd17, %fd18;
sub.rn.f64 %fd102, %fd100, %fd101;
mul.rn.f64 %fd103, %fd16, %fd102;
sub.rn.f64 %fd104, %fd103, %fd15;
mul.rn.f64 %fd105, %fd17, 0d3FC5555555555549;
add.rn.f64 %fd106, %fd105, %fd104;
sub.rn.f64 %fd226, %fd14, %fd106;
bra.uni $L__BB6_14;
$L__BB6_12:
mul.rn.f64 %fd97, %fd16, %fd18;
add.rn.f64 %fd98, %fd97, 0dBFC5555555555549;
mul.rn.f64 %fd99, %fd17, %fd98;
add.rn.f64 %fd226, %fd14, %fd99;
$L__BB6_14:
mul.rn.f64 %fd108, %fd16, 0dBDA8FAE9BE8838D4;
add.rn.f64 %fd109, %fd108, 0d3E21EE9EBDB4B1C4;
mul.rn.f64 %fd110, %fd16, %fd109;
add.rn.f64 %fd111, %fd110, 0dBE927E4F809C52AD;
mul.rn.f64 %fd112, %fd16, %fd111;
add.rn.f64 %fd113, %fd112, 0d3EFA01A019CB1590;
mul.rn.f64 %fd114, %fd16, %fd113;
add.rn.f64 %fd115, %fd114, 0dBF56C16C16C15177;
mul.rn.f64 %fd116, %fd16, %fd115;
add.rn.f64 %fd22, %fd116, 0d3FA555555555554C;
mov.u32 %r76, 1070805811;
mov.u32 %r77, 0;
mov.b64 %fd23, {%r77, %r76};
abs.f64 %fd24, %fd14;
setp.lt.f64 %p12, %fd24, %fd23;
mov.f64 %fd227, 0d0000000000000000;
@%p12 bra $L__BB6_17;
mov.u32 %r78, 1072234497;
mov.b64 %fd118, {%r77, %r78};
setp.ge.f64 %p13, %fd24, %fd118;
mov.f64 %fd227, 0d3FD2000000000000;
@%p13 bra $L__BB6_17;
{
.reg .b32 %temp;
mov.b64 {%temp, %r80}, %fd24;
}
add.s32 %r81, %r80, -2097152;
mov.u32 %r82, 0;
mov.b64 %fd227, {%r82, %r81};
$L__BB6_17:
mul.rn.f64 %fd119, %fd11, 0dC000000000000000;
sqrt.rn.f64 %fd120, %fd119;
mul.rn.f64 %fd121, %fd16, 0d3FE0000000000000;
sub.rn.f64 %fd122, %fd121, %fd227;
mul.rn.f64 %fd123, %fd14, %fd15;
mul.rn.f64 %fd124, %fd16, %fd22;
mul.rn.f64 %fd125, %fd16, %fd124;
sub.rn.f64 %fd126, %fd125, %fd123;
sub.rn.f64 %fd127, %fd122, %fd126;
mov.f64 %fd128, 0d3FF0000000000000;
sub.rn.f64 %fd129, %fd128, %fd227;
sub.rn.f64 %fd130, %fd129, %fd127;
and.b32 %r83, %r118, 1;
setp.eq.b32 %p15, %r83, 1;
selp.f64 %fd131, %fd226, %fd130, %p15;
selp.f64 %fd132, %fd130, %fd226, %p15;
add.s32 %r84, %r118, 1;
and.b32 %r85, %r84, 2;
setp.eq.s32 %p16, %r85, 0;
neg.f64 %fd133, %fd131;
selp.f64 %fd134, %fd131, %fd133, %p16;
mul.rn.f64 %fd135, %fd120, %fd134;
cvt.rn.f32.f64 %f24, %fd135;
and.b32 %r86, %r118, 2;
setp.eq.s32 %p17, %r86, 0;
neg.f64 %fd136, %fd132;
selp.f64 %fd137, %fd132, %fd136, %p17;
mul.rn.f64 %fd27, %fd120, %fd137;
add.rn.f32 %f19, %f22, 0f33800000;
mov.b32 %r87, %f19;
add.s32 %r88, %r87, 4913952;
shr.u32 %r89, %r88, 23;
add.s32 %r90, %r89, -127;
cvt.rn.f64.s32 %fd28, %r90;
shl.b32 %r91, %r90, 23;
sub.s32 %r92, %r87, %r91;
mov.b32 %f20, %r92;
cvt.f64.f32 %fd29, %f20;
add.rn.f64 %fd30, %fd29, 0dBFF0000000000000;
add.rn.f64 %fd138, %fd30, 0d4000000000000000;
div.rn.f64 %fd31, %fd30, %fd138;
mul.rn.f64 %fd139, %fd31, %fd31;
mul.rn.f64 %fd140, %fd139, %fd139;
mul.rn.f64 %fd141, %fd140, 0d3FC39A09D078C69F;
add.rn.f64 %fd142, %fd141, 0d3FCC71C51D8E78AF;
mul.rn.f64 %fd143, %fd140, %fd142;
add.rn.f64 %fd144, %fd143, 0d3FD999999997FA04;
mul.rn.f64 %fd145, %fd140, %fd144;
mul.rn.f64 %fd146, %fd140, 0d3FC2F112DF3E5244;
add.rn.f64 %fd147, %fd146, 0d3FC7466496CB03DE;
mul.rn.f64 %fd148, %fd140, %fd147;
add.rn.f64 %fd149, %fd148, 0d3FD2492494229359;
mul.rn.f64 %fd150, %fd140, %fd149;
add.rn.f64 %fd151, %fd150, 0d3FE5555555555593;
mul.rn.f64 %fd152, %fd139, %fd151;
add.rn.f64 %fd32, %fd145, %fd152;
mul.rn.f64 %fd33, %fd28, 0d3DEA39EF35793C76;
setp.le.f64 %p18, %fd7, %fd29;
mov.pred %p31, -1;
@%p18 bra $L__BB6_19;
mov.u32 %r93, 1072085074;
mov.u32 %r94, 0;
mov.b64 %fd153, {%r94, %r93};
setp.gt.f64 %p31, %fd153, %fd29;
$L__BB6_19:
@%p31 bra $L__BB6_21;
bra.uni $L__BB6_20;
$L__BB6_21:
mul.rn.f64 %fd156, %fd30, 0d3FE0000000000000;
mul.rn.f64 %fd157, %fd30, %fd156;
add.rn.f64 %fd158, %fd157, %fd32;
mul.rn.f64 %fd159, %fd31, %fd158;
add.rn.f64 %fd160, %fd33, %fd159;
sub.rn.f64 %fd228, %fd157, %fd160;
bra.uni $L__BB6_22;
$L__BB6_20:
sub.rn.f64 %fd154, %fd30, %fd32;
mul.rn.f64 %fd155, %fd31, %fd154;
sub.rn.f64 %fd228, %fd155, %fd33;
$L__BB6_22:
sub.rn.f64 %fd161, %fd228, %fd30;
mul.rn.f64 %fd162, %fd28, 0d3FE62E42FEE00000;
sub.rn.f64 %fd37, %fd162, %fd161;
cvt.f64.f32 %fd163, %f21;
mul.rn.f64 %fd38, %fd163, 0d401921FB54442D18;
setp.ltu.f64 %p19, %fd38, %fd13;
mov.u32 %r119, 0;
@%p19 bra $L__BB6_24;
mul.rn.f64 %fd164, %fd38, 0d3FE45F306DC9C883;
add.rn.f64 %fd165, %fd164, 0d3FE0000000000000;
cvt.rzi.s32.f64 %r119, %fd165;
$L__BB6_24:
cvt.rn.f64.s32 %fd166, %r119;
mul.rn.f64 %fd167, %fd166, 0dBFF921FB54400000;
add.rn.f64 %fd168, %fd38, %fd167;
mul.rn.f64 %fd169, %fd166, 0d3DD0B4611A600000;
sub.rn.f64 %fd170, %fd168, %fd169;
mul.rn.f64 %fd171, %fd166, 0d3BA3198A2E037073;
sub.rn.f64 %fd172, %fd168, %fd170;
sub.rn.f64 %fd173, %fd172, %fd169;
sub.rn.f64 %fd174, %fd171, %fd173;
sub.rn.f64 %fd39, %fd170, %fd174;
sub.rn.f64 %fd175, %fd170, %fd39;
sub.rn.f64 %fd40, %fd175, %fd174;
mul.rn.f64 %fd41, %fd39, %fd39;
mul.rn.f64 %fd42, %fd39, %fd41;
mul.rn.f64 %fd176, %fd41, 0d3DE5D93A5ACFD57C;
add.rn.f64 %fd177, %fd176, 0dBE5AE5E68A2B9CEB;
mul.rn.f64 %fd178, %fd41, %fd177;
add.rn.f64 %fd179, %fd178, 0d3EC71DE357B1FE7D;
mul.rn.f64 %fd180, %fd41, %fd179;
add.rn.f64 %fd181, %fd180, 0dBF2A01A019C161D5;
mul.rn.f64 %fd182, %fd41, %fd181;
add.rn.f64 %fd43, %fd182, 0d3F8111111110F8A6;
setp.ge.f64 %p20, %fd38, %fd13;
@%p20 bra $L__BB6_26;
bra.uni $L__BB6_25;
$L__BB6_26:
mul.rn.f64 %fd186, %fd40, 0d3FE0000000000000;
mul.rn.f64 %fd187, %fd42, %fd43;
sub.rn.f64 %fd188, %fd186, %fd187;
mul.rn.f64 %fd189, %fd41, %fd188;
sub.rn.f64 %fd190, %fd189, %fd40;
mul.rn.f64 %fd191, %fd42, 0d3FC5555555555549;
add.rn.f64 %fd192, %fd191, %fd190;
sub.rn.f64 %fd229, %fd39, %fd192;
bra.uni $L__BB6_27;
$L__BB6_25:
mul.rn.f64 %fd183, %fd41, %fd43;
add.rn.f64 %fd184, %fd183, 0dBFC5555555555549;
mul.rn.f64 %fd185, %fd42, %fd184;
add.rn.f64 %fd229, %fd39, %fd185;
$L__BB6_27:
mul.rn.f64 %fd194, %fd41, 0dBDA8FAE9BE8838D4;
add.rn.f64 %fd195, %fd194, 0d3E21EE9EBDB4B1C4;
mul.rn.f64 %fd196, %fd41, %fd195;
add.rn.f64 %fd197, %fd196, 0dBE927E4F809C52AD;
mul.rn.f64 %fd198, %fd41, %fd197;
add.rn.f64 %fd199, %fd198, 0d3EFA01A019CB1590;
mul.rn.f64 %fd200, %fd41, %fd199;
add.rn.f64 %fd201, %fd200, 0dBF56C16C16C15177;
mul.rn.f64 %fd202, %fd41, %fd201;
add.rn.f64 %fd47, %fd202, 0d3FA555555555554C;
abs.f64 %fd48, %fd39;
setp.lt.f64 %p21, %fd48, %fd23;
mov.f64 %fd230, 0d0000000000000000;
@%p21 bra $L__BB6_30;
mov.u32 %r96, 1072234497;
mov.u32 %r97, 0;
mov.b64 %fd204, {%r97, %r96};
setp.ge.f64 %p22, %fd48, %fd204;
mov.f64 %fd230, 0d3FD2000000000000;
@%p22 bra $L__BB6_30;
{
.reg .b32 %temp;
mov.b64 {%temp, %r98}, %fd48;
}
add.s32 %r99, %r98, -2097152;
mov.b64 %fd230, {%r97, %r99};
$L__BB6_30:
mul.rn.f64 %fd205, %fd37, 0dC000000000000000;
sqrt.rn.f64 %fd206, %fd205;
mul.rn.f64 %fd207, %fd41, 0d3FE0000000000000;
sub.rn.f64 %fd208, %fd207, %fd230;
mul.rn.f64 %fd209, %fd39, %fd40;
mul.rn.f64 %fd210, %fd41, %fd47;
mul.rn.f64 %fd211, %fd41, %fd210;
sub.rn.f64 %fd212, %fd211, %fd209;
sub.rn.f64 %fd213, %fd208, %fd212;
mov.f64 %fd214, 0d3FF0000000000000;
sub.rn.f64 %fd215, %fd214, %fd230;
sub.rn.f64 %fd216, %fd215, %fd213;
and.b32 %r101, %r119, 1;
setp.eq.b32 %p23, %r101, 1;
selp.f64 %fd217, %fd229, %fd216, %p23;
selp.f64 %fd218, %fd216, %fd229, %p23;
add.s32 %r102, %r119, 1;
and.b32 %r103, %r102, 2;
setp.eq.s32 %p24, %r103, 0;
neg.f64 %fd219, %fd217;
selp.f64 %fd220, %fd217, %fd219, %p24;
mul.rn.f64 %fd221, %fd206, %fd220;
cvt.rn.f32.f64 %f22, %fd221;
and.b32 %r104, %r119, 2;
setp.eq.s32 %p25, %r104, 0;
neg.f64 %fd222, %fd218;
selp.f64 %fd223, %fd218, %fd222, %p25;
mul.rn.f64 %fd224, %fd206, %fd223;
cvt.rn.f32.f64 %f21, %fd224;
cvt.rn.f32.f64 %f23, %fd27;
$L__BB6_31:
shl.b32 %r29, %r6, 2;
mad.lo.s32 %r30, %r5, %r46, %r29;
setp.ge.u32 %p26, %r29, %r46;
@%p26 bra $L__BB6_33;
mul.wide.u32 %rd5, %r30, 4;
add.s64 %rd6, %rd1, %rd5;
st.global.f32 [%rd6], %f24;
$L__BB6_33:
add.s32 %r105, %r29, 1;
setp.ge.u32 %p27, %r105, %r46;
@%p27 bra $L__BB6_35;
add.s32 %r106, %r30, 1;
mul.wide.u32 %rd7, %r106, 4;
add.s64 %rd8, %rd1, %rd7;
st.global.f32 [%rd8], %f23;
$L__BB6_35:
add.s32 %r107, %r29, 2;
setp.ge.u32 %p28, %r107, %r46;
@%p28 bra $L__BB6_37;
add.s32 %r108, %r30, 2;
mul.wide.u32 %rd9, %r108, 4;
add.s64 %rd10, %rd1, %rd9;
st.global.f32 [%rd10], %f22;
$L__BB6_37:
add.s32 %r109, %r29, 3;
setp.ge.u32 %p29, %r109, %r46;
@%p29 bra $L__BB6_39;
add.s32 %r110, %r30, 3;
mul.wide.u32 %rd11, %r110, 4;
add.s64 %rd12, %rd1, %rd11;
st.global.f32 [%rd12], %f21;
$L__BB6_39:
ret;
}
`;
