/** Generated from packages/tensorflow/cuda/kernels.cu by `npm run ptx`: do not edit. */
export const kernelsPtx: string = `
.version 6.0
.target sm_60
.address_size 64
.visible .entry add(
.param .align 8 .b8 add_param_0[104]
)
{
.reg .pred %p<2>;
.reg .f32 %f<4>;
.reg .b32 %r<33>;
.reg .f64 %fd<2>;
.reg .b64 %rd<13>;
ld.param.v2.u32 {%r16, %r17}, [add_param_0+48];
ld.param.u64 %rd3, [add_param_0+16];
ld.param.u64 %rd2, [add_param_0+8];
ld.param.u64 %rd1, [add_param_0];
mov.u32 %r30, %ntid.x;
mov.u32 %r31, %ctaid.x;
mov.u32 %r32, %tid.x;
mad.lo.s32 %r1, %r31, %r30, %r32;
setp.ge.u32 %p1, %r1, %r16;
@%p1 bra $L__BB0_2;
cvta.to.global.u64 %rd6, %rd3;
cvta.to.global.u64 %rd7, %rd2;
cvta.to.global.u64 %rd8, %rd1;
mul.wide.u32 %rd9, %r1, 4;
add.s64 %rd10, %rd7, %rd9;
add.s64 %rd11, %rd6, %rd9;
ld.global.f32 %f1, [%rd11];
ld.global.f32 %f2, [%rd10];
add.rn.f32 %f3, %f2, %f1;
add.s64 %rd12, %rd8, %rd9;
st.global.f32 [%rd12], %f3;
$L__BB0_2:
ret;
}
.visible .entry multiply(
.param .align 8 .b8 multiply_param_0[104]
)
{
.reg .pred %p<2>;
.reg .f32 %f<3>;
.reg .b32 %r<33>;
.reg .f64 %fd<4>;
.reg .b64 %rd<9>;
ld.param.v2.u32 {%r16, %r17}, [multiply_param_0+48];
ld.param.f64 %fd1, [multiply_param_0+40];
ld.param.u64 %rd1, [multiply_param_0];
mov.u32 %r30, %ntid.x;
mov.u32 %r31, %ctaid.x;
mov.u32 %r32, %tid.x;
mad.lo.s32 %r1, %r31, %r30, %r32;
setp.ge.u32 %p1, %r1, %r16;
@%p1 bra $L__BB1_2;
cvta.to.global.u64 %rd6, %rd1;
mul.wide.u32 %rd7, %r1, 4;
add.s64 %rd8, %rd6, %rd7;
ld.global.f32 %f1, [%rd8];
cvt.f64.f32 %fd2, %f1;
mul.rn.f64 %fd3, %fd1, %fd2;
cvt.rn.f32.f64 %f2, %fd3;
st.global.f32 [%rd8], %f2;
$L__BB1_2:
ret;
}
.visible .entry roundToBfloat16(
.param .align 8 .b8 roundToBfloat16_param_0[104]
)
{
.reg .pred %p<3>;
.reg .f32 %f<4>;
.reg .b32 %r<13>;
.reg .b64 %rd<11>;
ld.param.v2.u32 {%r2, %r3}, [roundToBfloat16_param_0+48];
ld.param.u64 %rd2, [roundToBfloat16_param_0+8];
ld.param.u64 %rd1, [roundToBfloat16_param_0];
mov.u32 %r5, %ntid.x;
mov.u32 %r6, %ctaid.x;
mov.u32 %r7, %tid.x;
mad.lo.s32 %r1, %r6, %r5, %r7;
setp.ge.u32 %p1, %r1, %r2;
@%p1 bra $L__BB2_2;
cvta.to.global.u64 %rd6, %rd2;
cvta.to.global.u64 %rd7, %rd1;
mul.wide.u32 %rd8, %r1, 4;
add.s64 %rd9, %rd6, %rd8;
ld.global.f32 %f1, [%rd9];
mov.b32 %r8, %f1;
setp.nan.f32 %p2, %f1, %f1;
bfe.u32 %r9, %r8, 16, 1;
add.s32 %r10, %r8, %r9;
add.s32 %r11, %r10, 32767;
and.b32 %r12, %r11, -65536;
mov.b32 %f2, %r12;
selp.f32 %f3, 0fFFFF0000, %f2, %p2;
add.s64 %rd10, %rd7, %rd8;
st.global.f32 [%rd10], %f3;
$L__BB2_2:
ret;
}
.visible .entry roundToBytes(
.param .align 8 .b8 roundToBytes_param_0[104]
)
{
.reg .pred %p<10>;
.reg .f32 %f<18>;
.reg .b32 %r<67>;
.reg .f64 %fd<2>;
.reg .b64 %rd<31>;
ld.param.v2.u32 {%r29, %r30}, [roundToBytes_param_0+48];
ld.param.v2.u32 {%r31, %r32}, [roundToBytes_param_0+56];
ld.param.u64 %rd19, [roundToBytes_param_0+8];
ld.param.u64 %rd18, [roundToBytes_param_0];
cvta.to.global.u64 %rd1, %rd18;
cvta.to.global.u64 %rd2, %rd19;
mov.u32 %r43, %ntid.x;
mov.u32 %r44, %ctaid.x;
mov.u32 %r45, %tid.x;
mad.lo.s32 %r1, %r44, %r43, %r45;
setp.ge.u32 %p1, %r1, %r29;
@%p1 bra $L__BB3_10;
shl.b32 %r65, %r1, 5;
add.s32 %r46, %r65, 32;
min.u32 %r4, %r46, %r31;
setp.eq.s32 %p2, %r30, 1;
selp.b32 %r64, 41, 30, %p2;
setp.ge.u32 %p3, %r65, %r4;
@%p3 bra $L__BB3_4;
mul.wide.u32 %rd23, %r65, 4;
add.s64 %rd26, %rd2, %rd23;
mov.u32 %r62, %r65;
$L__BB3_3:
.pragma "nounroll";
ld.global.u32 %r47, [%rd26];
bfe.u32 %r48, %r47, 23, 8;
max.u32 %r64, %r64, %r48;
add.s64 %rd26, %rd26, 4;
add.s32 %r62, %r62, 1;
setp.lt.u32 %p4, %r62, %r4;
@%p4 bra $L__BB3_3;
$L__BB3_4:
shl.b32 %r49, %r64, 23;
mov.u32 %r50, -2113929216;
sub.s32 %r51, %r50, %r49;
mov.b32 %f1, %r51;
add.s32 %r52, %r49, -50331648;
setp.eq.s32 %p5, %r64, 255;
selp.b32 %r53, 2143289344, %r52, %p5;
mov.b32 %f2, %r53;
@%p3 bra $L__BB3_10;
@%p2 bra $L__BB3_8;
bra.uni $L__BB3_6;
$L__BB3_8:
mul.wide.u32 %rd25, %r65, 4;
add.s64 %rd30, %rd1, %rd25;
add.s64 %rd29, %rd2, %rd25;
$L__BB3_9:
.pragma "nounroll";
ld.global.f32 %f8, [%rd29];
mul.rn.f32 %f9, %f8, %f1;
mov.b32 %r58, %f9;
and.b32 %r59, %r58, 2139095040;
max.u32 %r60, %r59, 998244352;
add.s32 %r61, %r60, 171966464;
mov.b32 %f10, %r61;
add.rn.f32 %f11, %f9, %f10;
sub.rn.f32 %f12, %f11, %f10;
mov.f32 %f13, 0f42F00000;
min.f32 %f14, %f13, %f12;
mov.f32 %f15, 0fC2F00000;
max.f32 %f16, %f15, %f14;
mul.rn.f32 %f17, %f16, %f2;
st.global.f32 [%rd30], %f17;
add.s64 %rd30, %rd30, 4;
add.s64 %rd29, %rd29, 4;
add.s32 %r65, %r65, 1;
setp.lt.u32 %p9, %r65, %r4;
@%p9 bra $L__BB3_9;
bra.uni $L__BB3_10;
$L__BB3_6:
mul.wide.u32 %rd24, %r65, 4;
add.s64 %rd28, %rd1, %rd24;
add.s64 %rd27, %rd2, %rd24;
$L__BB3_7:
.pragma "nounroll";
ld.global.f32 %f3, [%rd27];
mul.rn.f32 %f4, %f3, %f1;
add.rn.f32 %f5, %f4, 0f4B400000;
mov.b32 %r54, %f5;
add.s32 %r55, %r54, -1262485504;
min.s32 %r56, %r55, 127;
max.s32 %r57, %r56, -127;
cvt.rn.f32.s32 %f6, %r57;
mul.rn.f32 %f7, %f6, %f2;
st.global.f32 [%rd28], %f7;
add.s64 %rd28, %rd28, 4;
add.s64 %rd27, %rd27, 4;
add.s32 %r65, %r65, 1;
setp.lt.u32 %p8, %r65, %r4;
@%p8 bra $L__BB3_7;
$L__BB3_10:
ret;
}
.visible .entry squares(
.param .align 8 .b8 squares_param_0[104]
)
{
.reg .pred %p<7>;
.reg .f32 %f<10>;
.reg .b32 %r<64>;
.reg .f64 %fd<43>;
.reg .b64 %rd<24>;
ld.param.v2.u32 {%r29, %r30}, [squares_param_0+48];
ld.param.v2.u32 {%r31, %r32}, [squares_param_0+56];
ld.param.u64 %rd9, [squares_param_0+8];
ld.param.u64 %rd8, [squares_param_0];
cvta.to.global.u64 %rd6, %rd9;
mov.u32 %r43, %ntid.x;
mov.u32 %r44, %ctaid.x;
mov.u32 %r45, %tid.x;
mad.lo.s32 %r1, %r44, %r43, %r45;
setp.ge.u32 %p1, %r1, %r29;
@%p1 bra $L__BB4_9;
shr.u32 %r46, %r1, 3;
shl.b32 %r47, %r46, 13;
sub.s32 %r48, %r31, %r47;
min.u32 %r49, %r48, 8192;
and.b32 %r50, %r1, 7;
xor.b32 %r51, %r50, 7;
add.s32 %r52, %r51, %r49;
shr.u32 %r2, %r52, 3;
bfi.b32 %r53, %r46, %r50, 13, 19;
cvt.u64.u32 %rd7, %r53;
setp.eq.s32 %p2, %r2, 0;
mov.f64 %fd42, 0d0000000000000000;
@%p2 bra $L__BB4_8;
add.s32 %r55, %r2, -1;
and.b32 %r63, %r2, 7;
setp.lt.u32 %p3, %r55, 7;
mov.f64 %fd42, 0d0000000000000000;
mov.u32 %r61, 0;
@%p3 bra $L__BB4_5;
sub.s32 %r4, %r63, %r2;
mov.f64 %fd42, 0d0000000000000000;
mov.u32 %r59, 0;
mov.u32 %r61, %r59;
$L__BB4_4:
.pragma "nounroll";
cvt.u64.u32 %rd13, %r59;
add.s64 %rd14, %rd7, %rd13;
shl.b64 %rd15, %rd14, 2;
add.s64 %rd16, %rd6, %rd15;
ld.global.f32 %f1, [%rd16];
cvt.f64.f32 %fd13, %f1;
mul.rn.f64 %fd14, %fd13, %fd13;
add.rn.f64 %fd15, %fd42, %fd14;
ld.global.f32 %f2, [%rd16+32];
cvt.f64.f32 %fd16, %f2;
mul.rn.f64 %fd17, %fd16, %fd16;
add.rn.f64 %fd18, %fd15, %fd17;
ld.global.f32 %f3, [%rd16+64];
cvt.f64.f32 %fd19, %f3;
mul.rn.f64 %fd20, %fd19, %fd19;
add.rn.f64 %fd21, %fd18, %fd20;
ld.global.f32 %f4, [%rd16+96];
cvt.f64.f32 %fd22, %f4;
mul.rn.f64 %fd23, %fd22, %fd22;
add.rn.f64 %fd24, %fd21, %fd23;
ld.global.f32 %f5, [%rd16+128];
cvt.f64.f32 %fd25, %f5;
mul.rn.f64 %fd26, %fd25, %fd25;
add.rn.f64 %fd27, %fd24, %fd26;
ld.global.f32 %f6, [%rd16+160];
cvt.f64.f32 %fd28, %f6;
mul.rn.f64 %fd29, %fd28, %fd28;
add.rn.f64 %fd30, %fd27, %fd29;
ld.global.f32 %f7, [%rd16+192];
cvt.f64.f32 %fd31, %f7;
mul.rn.f64 %fd32, %fd31, %fd31;
add.rn.f64 %fd33, %fd30, %fd32;
ld.global.f32 %f8, [%rd16+224];
cvt.f64.f32 %fd34, %f8;
mul.rn.f64 %fd35, %fd34, %fd34;
add.rn.f64 %fd42, %fd33, %fd35;
add.s32 %r59, %r59, 64;
add.s32 %r61, %r61, 8;
add.s32 %r58, %r4, %r61;
setp.ne.s32 %p4, %r58, 0;
@%p4 bra $L__BB4_4;
$L__BB4_5:
setp.eq.s32 %p5, %r63, 0;
@%p5 bra $L__BB4_8;
shl.b32 %r62, %r61, 3;
$L__BB4_7:
.pragma "nounroll";
cvt.u64.u32 %rd17, %r62;
add.s64 %rd18, %rd7, %rd17;
shl.b64 %rd19, %rd18, 2;
add.s64 %rd20, %rd6, %rd19;
ld.global.f32 %f9, [%rd20];
cvt.f64.f32 %fd36, %f9;
mul.rn.f64 %fd37, %fd36, %fd36;
add.rn.f64 %fd42, %fd42, %fd37;
add.s32 %r62, %r62, 8;
add.s32 %r63, %r63, -1;
setp.ne.s32 %p6, %r63, 0;
@%p6 bra $L__BB4_7;
$L__BB4_8:
cvta.to.global.u64 %rd21, %rd8;
mul.wide.u32 %rd22, %r1, 8;
add.s64 %rd23, %rd21, %rd22;
st.global.f64 [%rd23], %fd42;
$L__BB4_9:
ret;
}
.visible .entry update(
.param .align 8 .b8 update_param_0[104]
)
{
.reg .pred %p<15>;
.reg .f32 %f<134>;
.reg .b32 %r<51>;
.reg .f64 %fd<2>;
.reg .b64 %rd<25>;
ld.param.v2.u32 {%r33, %r34}, [update_param_0+48];
ld.param.v2.u32 {%r35, %r36}, [update_param_0+56];
ld.param.v2.u32 {%r37, %r38}, [update_param_0+64];
ld.param.v2.u32 {%r39, %r40}, [update_param_0+72];
ld.param.v2.u32 {%r41, %r42}, [update_param_0+80];
ld.param.v2.u32 {%r43, %r44}, [update_param_0+88];
ld.param.v2.u32 {%r45, %r46}, [update_param_0+96];
ld.param.f64 %fd1, [update_param_0+40];
ld.param.u64 %rd16, [update_param_0+32];
ld.param.u64 %rd15, [update_param_0+24];
ld.param.u64 %rd14, [update_param_0+16];
ld.param.u64 %rd13, [update_param_0+8];
ld.param.u64 %rd12, [update_param_0];
mov.u32 %r47, %ntid.x;
mov.u32 %r48, %ctaid.x;
mov.u32 %r49, %tid.x;
mad.lo.s32 %r1, %r48, %r47, %r49;
setp.ge.u32 %p1, %r1, %r33;
@%p1 bra $L__BB5_22;
cvta.to.global.u64 %rd17, %rd13;
cvta.to.global.u64 %rd18, %rd12;
cvta.to.global.u64 %rd19, %rd15;
cvta.to.global.u64 %rd20, %rd14;
cvt.u64.u32 %rd6, %r1;
mul.wide.u32 %rd21, %r1, 4;
add.s64 %rd7, %rd20, %rd21;
add.s64 %rd8, %rd19, %rd21;
add.s64 %rd9, %rd18, %rd21;
ld.global.f32 %f1, [%rd9];
add.s64 %rd10, %rd17, %rd21;
mov.b32 %f12, %r45;
ld.global.f32 %f13, [%rd10];
setp.gt.f32 %p2, %f13, %f12;
neg.f32 %f14, %f12;
setp.lt.f32 %p3, %f13, %f14;
selp.f32 %f15, %f14, %f13, %p3;
selp.f32 %f16, %f12, %f15, %p2;
mov.b32 %f17, %r35;
mul.rn.f32 %f2, %f16, %f17;
setp.gt.s32 %p4, %r34, 2;
@%p4 bra $L__BB5_6;
bra.uni $L__BB5_2;
$L__BB5_6:
setp.gt.s32 %p5, %r34, 5;
@%p5 bra $L__BB5_10;
setp.eq.s32 %p8, %r34, 3;
@%p8 bra $L__BB5_13;
setp.eq.s32 %p9, %r34, 5;
@%p9 bra $L__BB5_9;
bra.uni $L__BB5_17;
$L__BB5_9:
mov.b32 %f20, %r37;
ld.global.f32 %f21, [%rd7];
mov.b32 %f22, %r36;
mul.rn.f32 %f23, %f21, %f22;
add.rn.f32 %f24, %f2, %f23;
st.global.f32 [%rd7], %f24;
mul.rn.f32 %f25, %f24, %f22;
add.rn.f32 %f26, %f2, %f25;
mul.rn.f32 %f27, %f26, %f20;
add.rn.f32 %f133, %f1, %f27;
bra.uni $L__BB5_18;
$L__BB5_2:
setp.eq.s32 %p10, %r34, 0;
@%p10 bra $L__BB5_16;
setp.eq.s32 %p11, %r34, 1;
@%p11 bra $L__BB5_15;
setp.eq.s32 %p12, %r34, 2;
@%p12 bra $L__BB5_5;
bra.uni $L__BB5_17;
$L__BB5_5:
ld.global.f32 %f66, [%rd7];
mov.b32 %f67, %r36;
mul.rn.f32 %f68, %f66, %f67;
mov.b32 %f69, %r37;
mul.rn.f32 %f70, %f2, %f2;
mul.rn.f32 %f71, %f70, %f69;
add.rn.f32 %f72, %f71, %f68;
st.global.f32 [%rd7], %f72;
mov.b32 %f73, %r39;
ld.global.f32 %f74, [%rd8];
mul.rn.f32 %f75, %f74, %f73;
mov.b32 %f76, %r40;
mul.rn.f32 %f77, %f2, %f76;
mov.b32 %f78, %r38;
add.rn.f32 %f79, %f72, %f78;
sqrt.rn.f32 %f80, %f79;
div.rn.f32 %f81, %f77, %f80;
add.rn.f32 %f82, %f75, %f81;
st.global.f32 [%rd8], %f82;
sub.rn.f32 %f133, %f1, %f82;
bra.uni $L__BB5_18;
$L__BB5_10:
setp.eq.s32 %p6, %r34, 6;
@%p6 bra $L__BB5_14;
setp.eq.s32 %p7, %r34, 7;
@%p7 bra $L__BB5_12;
bra.uni $L__BB5_17;
$L__BB5_12:
ld.global.f32 %f28, [%rd8];
mov.b32 %f29, %r38;
add.rn.f32 %f30, %f28, %f29;
sqrt.rn.f32 %f31, %f30;
ld.global.f32 %f32, [%rd7];
add.rn.f32 %f33, %f32, %f29;
sqrt.rn.f32 %f34, %f33;
div.rn.f32 %f35, %f31, %f34;
mul.rn.f32 %f36, %f2, %f35;
mov.b32 %f37, %r36;
mul.rn.f32 %f38, %f32, %f37;
mov.b32 %f39, %r37;
mul.rn.f32 %f40, %f2, %f2;
mul.rn.f32 %f41, %f40, %f39;
add.rn.f32 %f42, %f41, %f38;
st.global.f32 [%rd7], %f42;
ld.global.f32 %f43, [%rd8];
mul.rn.f32 %f44, %f43, %f37;
mul.rn.f32 %f45, %f36, %f36;
mul.rn.f32 %f46, %f45, %f39;
add.rn.f32 %f47, %f44, %f46;
st.global.f32 [%rd8], %f47;
mov.b32 %f48, %r39;
mul.rn.f32 %f49, %f36, %f48;
add.rn.f32 %f133, %f1, %f49;
bra.uni $L__BB5_18;
$L__BB5_13:
mov.b32 %f18, %r36;
mul.rn.f32 %f19, %f2, %f18;
add.rn.f32 %f133, %f1, %f19;
bra.uni $L__BB5_18;
$L__BB5_16:
ld.global.f32 %f96, [%rd7];
mov.b32 %f97, %r36;
mul.rn.f32 %f98, %f96, %f97;
mov.b32 %f99, %r38;
mul.rn.f32 %f100, %f2, %f99;
add.rn.f32 %f101, %f100, %f98;
st.global.f32 [%rd7], %f101;
mov.b32 %f102, %r37;
ld.global.f32 %f103, [%rd8];
mul.rn.f32 %f104, %f103, %f102;
mov.b32 %f105, %r39;
mul.rn.f32 %f106, %f2, %f2;
mul.rn.f32 %f107, %f106, %f105;
add.rn.f32 %f108, %f107, %f104;
st.global.f32 [%rd8], %f108;
mov.b32 %f109, %r40;
div.rn.f32 %f110, %f101, %f109;
mov.b32 %f111, %r41;
div.rn.f32 %f112, %f108, %f111;
sqrt.rn.f32 %f113, %f112;
mov.b32 %f114, %r42;
add.rn.f32 %f115, %f113, %f114;
div.rn.f32 %f116, %f110, %f115;
mov.b32 %f117, %r43;
mul.rn.f32 %f118, %f116, %f117;
mov.b32 %f119, %r44;
mul.rn.f32 %f120, %f1, %f119;
add.rn.f32 %f133, %f120, %f118;
bra.uni $L__BB5_18;
$L__BB5_14:
ld.global.f32 %f50, [%rd7];
mov.b32 %f51, %r36;
mul.rn.f32 %f52, %f50, %f51;
mov.b32 %f53, %r38;
mul.rn.f32 %f54, %f2, %f53;
add.rn.f32 %f55, %f54, %f52;
st.global.f32 [%rd7], %f55;
mov.b32 %f56, %r37;
ld.global.f32 %f57, [%rd8];
mul.rn.f32 %f58, %f57, %f56;
abs.f32 %f59, %f2;
max.f32 %f60, %f58, %f59;
st.global.f32 [%rd8], %f60;
mov.b32 %f61, %r39;
add.rn.f32 %f62, %f60, %f61;
div.rn.f32 %f63, %f55, %f62;
mov.b32 %f64, %r40;
mul.rn.f32 %f65, %f63, %f64;
add.rn.f32 %f133, %f1, %f65;
bra.uni $L__BB5_18;
$L__BB5_17:
mov.b32 %f121, %r37;
ld.global.f32 %f122, [%rd7];
mov.b32 %f123, %r36;
mul.rn.f32 %f124, %f122, %f123;
add.rn.f32 %f125, %f2, %f124;
st.global.f32 [%rd7], %f125;
mul.rn.f32 %f126, %f125, %f121;
add.rn.f32 %f133, %f1, %f126;
bra.uni $L__BB5_18;
$L__BB5_15:
ld.global.f32 %f83, [%rd7];
mov.b32 %f84, %r36;
mul.rn.f32 %f85, %f83, %f84;
mov.b32 %f86, %r37;
mul.rn.f32 %f87, %f2, %f2;
mul.rn.f32 %f88, %f87, %f86;
add.rn.f32 %f89, %f88, %f85;
st.global.f32 [%rd7], %f89;
mov.b32 %f90, %r39;
mul.rn.f32 %f91, %f2, %f90;
mov.b32 %f92, %r38;
add.rn.f32 %f93, %f89, %f92;
sqrt.rn.f32 %f94, %f93;
div.rn.f32 %f95, %f91, %f94;
sub.rn.f32 %f133, %f1, %f95;
$L__BB5_18:
st.global.f32 [%rd9], %f133;
setp.eq.s64 %p13, %rd16, 0;
@%p13 bra $L__BB5_20;
mov.b32 %f127, %r46;
cvta.to.global.u64 %rd22, %rd16;
shl.b64 %rd23, %rd6, 2;
add.s64 %rd24, %rd22, %rd23;
ld.global.f32 %f128, [%rd24];
sub.rn.f32 %f129, %f133, %f128;
mul.rn.f32 %f130, %f129, %f127;
add.rn.f32 %f131, %f128, %f130;
st.global.f32 [%rd24], %f131;
$L__BB5_20:
setp.neu.f64 %p14, %fd1, 0d3FF0000000000000;
@%p14 bra $L__BB5_22;
sub.rn.f32 %f132, %f133, %f1;
st.global.f32 [%rd10], %f132;
$L__BB5_22:
ret;
}
.visible .entry moveState(
.param .align 8 .b8 moveState_param_0[104]
)
{
.reg .pred %p<2>;
.reg .f32 %f<7>;
.reg .b32 %r<33>;
.reg .f64 %fd<2>;
.reg .b64 %rd<13>;
ld.param.v2.u32 {%r16, %r17}, [moveState_param_0+48];
ld.param.u64 %rd3, [moveState_param_0+16];
ld.param.u64 %rd2, [moveState_param_0+8];
ld.param.u64 %rd1, [moveState_param_0];
mov.u32 %r30, %ntid.x;
mov.u32 %r31, %ctaid.x;
mov.u32 %r32, %tid.x;
mad.lo.s32 %r1, %r31, %r30, %r32;
setp.ge.u32 %p1, %r1, %r16;
@%p1 bra $L__BB6_2;
cvta.to.global.u64 %rd6, %rd1;
cvta.to.global.u64 %rd7, %rd3;
cvta.to.global.u64 %rd8, %rd2;
mul.wide.u32 %rd9, %r1, 4;
add.s64 %rd10, %rd6, %rd9;
add.s64 %rd11, %rd8, %rd9;
ld.global.f32 %f1, [%rd11];
ld.global.f32 %f2, [%rd10];
sub.rn.f32 %f3, %f2, %f1;
add.s64 %rd12, %rd7, %rd9;
ld.global.f32 %f4, [%rd12];
mul.rn.f32 %f5, %f3, %f4;
sub.rn.f32 %f6, %f2, %f5;
st.global.f32 [%rd10], %f6;
$L__BB6_2:
ret;
}
.visible .entry scatter(
.param .align 8 .b8 scatter_param_0[104]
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
@%p1 bra $L__BB7_6;
mov.u32 %r4, %ntid.x;
$L__BB7_2:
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
@%p2 bra $L__BB7_6;
add.s32 %r14, %r6, %r11;
mul.wide.u32 %rd13, %r14, 4;
add.s64 %rd14, %rd1, %rd13;
ld.global.f32 %f2, [%rd14];
mul.wide.u32 %rd15, %r6, 4;
add.s64 %rd16, %rd2, %rd15;
st.global.f32 [%rd16], %f2;
add.s32 %r7, %r6, %r4;
setp.ge.u32 %p3, %r7, %r12;
@%p3 bra $L__BB7_6;
add.s32 %r15, %r7, %r11;
mul.wide.u32 %rd17, %r15, 4;
add.s64 %rd18, %rd1, %rd17;
ld.global.f32 %f3, [%rd18];
mul.wide.u32 %rd19, %r7, 4;
add.s64 %rd20, %rd2, %rd19;
st.global.f32 [%rd20], %f3;
add.s32 %r8, %r7, %r4;
setp.ge.u32 %p4, %r8, %r12;
@%p4 bra $L__BB7_6;
add.s32 %r16, %r8, %r11;
mul.wide.u32 %rd21, %r16, 4;
add.s64 %rd22, %rd1, %rd21;
ld.global.f32 %f4, [%rd22];
mul.wide.u32 %rd23, %r8, 4;
add.s64 %rd24, %rd2, %rd23;
st.global.f32 [%rd24], %f4;
add.s32 %r17, %r8, %r4;
setp.lt.u32 %p5, %r17, %r12;
@%p5 bra $L__BB7_2;
$L__BB7_6:
ret;
}
.visible .entry lookUp(
.param .align 8 .b8 lookUp_param_0[104]
)
{
.reg .pred %p<2>;
.reg .f32 %f<2>;
.reg .b32 %r<34>;
.reg .f64 %fd<2>;
.reg .b64 %rd<15>;
ld.param.v2.u32 {%r16, %r17}, [lookUp_param_0+48];
ld.param.u64 %rd3, [lookUp_param_0+16];
ld.param.u64 %rd2, [lookUp_param_0+8];
ld.param.u64 %rd1, [lookUp_param_0];
mov.u32 %r30, %ntid.x;
mov.u32 %r31, %ctaid.x;
mov.u32 %r32, %tid.x;
mad.lo.s32 %r1, %r31, %r30, %r32;
setp.ge.u32 %p1, %r1, %r16;
@%p1 bra $L__BB8_2;
cvta.to.global.u64 %rd6, %rd3;
cvta.to.global.u64 %rd7, %rd2;
cvta.to.global.u64 %rd8, %rd1;
cvt.u64.u32 %rd9, %r1;
add.s64 %rd10, %rd7, %rd9;
ld.global.u8 %r33, [%rd10];
mul.wide.u32 %rd11, %r33, 4;
add.s64 %rd12, %rd6, %rd11;
ld.global.f32 %f1, [%rd12];
mul.wide.u32 %rd13, %r1, 4;
add.s64 %rd14, %rd8, %rd13;
st.global.f32 [%rd14], %f1;
$L__BB8_2:
ret;
}
.visible .entry noise(
.param .align 8 .b8 noise_param_0[104]
)
{
.reg .pred %p<32>;
.reg .f32 %f<25>;
.reg .b32 %r<132>;
.reg .f64 %fd<231>;
.reg .b64 %rd<15>;
ld.param.v2.u32 {%r45, %r46}, [noise_param_0+48];
ld.param.v2.u32 {%r129, %r128}, [noise_param_0+56];
ld.param.v2.u32 {%r124, %r50}, [noise_param_0+64];
ld.param.v2.u32 {%r123, %r52}, [noise_param_0+72];
ld.param.u64 %rd2, [noise_param_0];
cvta.to.global.u64 %rd1, %rd2;
mov.u32 %r59, %ntid.x;
mov.u32 %r60, %ctaid.x;
mov.u32 %r61, %tid.x;
mad.lo.s32 %r1, %r60, %r59, %r61;
setp.ge.u32 %p5, %r1, %r45;
@%p5 bra $L__BB9_39;
add.s32 %r63, %r52, 3;
shr.u32 %r64, %r63, 2;
div.u32 %r5, %r1, %r64;
mul.lo.s32 %r65, %r5, %r64;
sub.s32 %r6, %r1, %r65;
add.s32 %r125, %r5, %r50;
mov.u32 %r127, 0;
mov.u32 %r126, %r6;
$L__BB9_2:
.pragma "nounroll";
mov.u32 %r66, -845247145;
mul.hi.u32 %r67, %r66, %r125;
xor.b32 %r68, %r67, %r129;
xor.b32 %r18, %r68, %r124;
mul.lo.s32 %r124, %r125, -845247145;
mov.u32 %r69, -766435501;
mul.hi.u32 %r70, %r69, %r126;
xor.b32 %r71, %r70, %r128;
xor.b32 %r125, %r71, %r123;
mul.lo.s32 %r123, %r126, -766435501;
add.s32 %r129, %r129, -1640531527;
add.s32 %r128, %r128, -1150833019;
add.s32 %r127, %r127, 1;
setp.ne.s32 %p6, %r127, 10;
mov.u32 %r126, %r18;
@%p6 bra $L__BB9_2;
shr.u32 %r72, %r18, 8;
cvt.rn.f32.u32 %f13, %r72;
mul.rn.f32 %f24, %f13, 0f33800000;
shr.u32 %r73, %r124, 8;
cvt.rn.f32.u32 %f14, %r73;
mul.rn.f32 %f23, %f14, 0f33800000;
shr.u32 %r74, %r125, 8;
cvt.rn.f32.u32 %f15, %r74;
mul.rn.f32 %f22, %f15, 0f33800000;
shr.u32 %r75, %r123, 8;
cvt.rn.f32.u32 %f16, %r75;
mul.rn.f32 %f21, %f16, 0f33800000;
setp.ne.s32 %p7, %r46, 1;
@%p7 bra $L__BB9_31;
add.rn.f32 %f17, %f24, 0f33800000;
mov.b32 %r76, %f17;
add.s32 %r77, %r76, 4913952;
shr.u32 %r78, %r77, 23;
add.s32 %r79, %r78, -127;
cvt.rn.f64.s32 %fd1, %r79;
shl.b32 %r80, %r79, 23;
sub.s32 %r81, %r76, %r80;
mov.b32 %f18, %r81;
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
mov.u32 %r82, 1073091706;
mov.u32 %r83, 0;
mov.b64 %fd7, {%r83, %r82};
setp.le.f64 %p9, %fd7, %fd2;
mov.pred %p30, -1;
@%p9 bra $L__BB9_6;
mov.u32 %r84, 1072085074;
mov.b64 %fd67, {%r83, %r84};
setp.gt.f64 %p30, %fd67, %fd2;
$L__BB9_6:
@%p30 bra $L__BB9_8;
bra.uni $L__BB9_7;
$L__BB9_8:
mul.rn.f64 %fd70, %fd3, 0d3FE0000000000000;
mul.rn.f64 %fd71, %fd3, %fd70;
add.rn.f64 %fd72, %fd71, %fd5;
mul.rn.f64 %fd73, %fd4, %fd72;
add.rn.f64 %fd74, %fd6, %fd73;
sub.rn.f64 %fd225, %fd71, %fd74;
bra.uni $L__BB9_9;
$L__BB9_7:
sub.rn.f64 %fd68, %fd3, %fd5;
mul.rn.f64 %fd69, %fd4, %fd68;
sub.rn.f64 %fd225, %fd69, %fd6;
$L__BB9_9:
sub.rn.f64 %fd75, %fd225, %fd3;
mul.rn.f64 %fd76, %fd1, 0d3FE62E42FEE00000;
sub.rn.f64 %fd11, %fd76, %fd75;
cvt.f64.f32 %fd77, %f23;
mul.rn.f64 %fd12, %fd77, 0d401921FB54442D18;
mov.u32 %r87, 1072243196;
mov.u32 %r130, 0;
mov.b64 %fd13, {%r130, %r87};
setp.ltu.f64 %p10, %fd12, %fd13;
@%p10 bra $L__BB9_11;
mul.rn.f64 %fd78, %fd12, 0d3FE45F306DC9C883;
add.rn.f64 %fd79, %fd78, 0d3FE0000000000000;
cvt.rzi.s32.f64 %r130, %fd79;
$L__BB9_11:
cvt.rn.f64.s32 %fd80, %r130;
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
@%p11 bra $L__BB9_13;
bra.uni $L__BB9_12;
$L__BB9_13:
mul.rn.f64 %fd100, %fd15, 0d3FE0000000000000;
mul.rn.f64 %fd101, %fd17, %fd18;
sub.rn.f64 %fd102, %fd100, %fd101;
mul.rn.f64 %fd103, %fd16, %fd102;
sub.rn.f64 %fd104, %fd103, %fd15;
mul.rn.f64 %fd105, %fd17, 0d3FC5555555555549;
add.rn.f64 %fd106, %fd105, %fd104;
sub.rn.f64 %fd226, %fd14, %fd106;
bra.uni $L__BB9_14;
$L__BB9_12:
mul.rn.f64 %fd97, %fd16, %fd18;
add.rn.f64 %fd98, %fd97, 0dBFC5555555555549;
mul.rn.f64 %fd99, %fd17, %fd98;
add.rn.f64 %fd226, %fd14, %fd99;
$L__BB9_14:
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
mov.u32 %r88, 1070805811;
mov.u32 %r89, 0;
mov.b64 %fd23, {%r89, %r88};
abs.f64 %fd24, %fd14;
setp.lt.f64 %p12, %fd24, %fd23;
mov.f64 %fd227, 0d0000000000000000;
@%p12 bra $L__BB9_17;
mov.u32 %r90, 1072234497;
mov.b64 %fd118, {%r89, %r90};
setp.ge.f64 %p13, %fd24, %fd118;
mov.f64 %fd227, 0d3FD2000000000000;
@%p13 bra $L__BB9_17;
{
.reg .b32 %temp;
mov.b64 {%temp, %r92}, %fd24;
}
add.s32 %r93, %r92, -2097152;
mov.u32 %r94, 0;
mov.b64 %fd227, {%r94, %r93};
$L__BB9_17:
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
and.b32 %r95, %r130, 1;
setp.eq.b32 %p15, %r95, 1;
selp.f64 %fd131, %fd226, %fd130, %p15;
selp.f64 %fd132, %fd130, %fd226, %p15;
add.s32 %r96, %r130, 1;
and.b32 %r97, %r96, 2;
setp.eq.s32 %p16, %r97, 0;
neg.f64 %fd133, %fd131;
selp.f64 %fd134, %fd131, %fd133, %p16;
mul.rn.f64 %fd135, %fd120, %fd134;
cvt.rn.f32.f64 %f24, %fd135;
and.b32 %r98, %r130, 2;
setp.eq.s32 %p17, %r98, 0;
neg.f64 %fd136, %fd132;
selp.f64 %fd137, %fd132, %fd136, %p17;
mul.rn.f64 %fd27, %fd120, %fd137;
add.rn.f32 %f19, %f22, 0f33800000;
mov.b32 %r99, %f19;
add.s32 %r100, %r99, 4913952;
shr.u32 %r101, %r100, 23;
add.s32 %r102, %r101, -127;
cvt.rn.f64.s32 %fd28, %r102;
shl.b32 %r103, %r102, 23;
sub.s32 %r104, %r99, %r103;
mov.b32 %f20, %r104;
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
@%p18 bra $L__BB9_19;
mov.u32 %r105, 1072085074;
mov.u32 %r106, 0;
mov.b64 %fd153, {%r106, %r105};
setp.gt.f64 %p31, %fd153, %fd29;
$L__BB9_19:
@%p31 bra $L__BB9_21;
bra.uni $L__BB9_20;
$L__BB9_21:
mul.rn.f64 %fd156, %fd30, 0d3FE0000000000000;
mul.rn.f64 %fd157, %fd30, %fd156;
add.rn.f64 %fd158, %fd157, %fd32;
mul.rn.f64 %fd159, %fd31, %fd158;
add.rn.f64 %fd160, %fd33, %fd159;
sub.rn.f64 %fd228, %fd157, %fd160;
bra.uni $L__BB9_22;
$L__BB9_20:
sub.rn.f64 %fd154, %fd30, %fd32;
mul.rn.f64 %fd155, %fd31, %fd154;
sub.rn.f64 %fd228, %fd155, %fd33;
$L__BB9_22:
sub.rn.f64 %fd161, %fd228, %fd30;
mul.rn.f64 %fd162, %fd28, 0d3FE62E42FEE00000;
sub.rn.f64 %fd37, %fd162, %fd161;
cvt.f64.f32 %fd163, %f21;
mul.rn.f64 %fd38, %fd163, 0d401921FB54442D18;
setp.ltu.f64 %p19, %fd38, %fd13;
mov.u32 %r131, 0;
@%p19 bra $L__BB9_24;
mul.rn.f64 %fd164, %fd38, 0d3FE45F306DC9C883;
add.rn.f64 %fd165, %fd164, 0d3FE0000000000000;
cvt.rzi.s32.f64 %r131, %fd165;
$L__BB9_24:
cvt.rn.f64.s32 %fd166, %r131;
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
@%p20 bra $L__BB9_26;
bra.uni $L__BB9_25;
$L__BB9_26:
mul.rn.f64 %fd186, %fd40, 0d3FE0000000000000;
mul.rn.f64 %fd187, %fd42, %fd43;
sub.rn.f64 %fd188, %fd186, %fd187;
mul.rn.f64 %fd189, %fd41, %fd188;
sub.rn.f64 %fd190, %fd189, %fd40;
mul.rn.f64 %fd191, %fd42, 0d3FC5555555555549;
add.rn.f64 %fd192, %fd191, %fd190;
sub.rn.f64 %fd229, %fd39, %fd192;
bra.uni $L__BB9_27;
$L__BB9_25:
mul.rn.f64 %fd183, %fd41, %fd43;
add.rn.f64 %fd184, %fd183, 0dBFC5555555555549;
mul.rn.f64 %fd185, %fd42, %fd184;
add.rn.f64 %fd229, %fd39, %fd185;
$L__BB9_27:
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
@%p21 bra $L__BB9_30;
mov.u32 %r108, 1072234497;
mov.u32 %r109, 0;
mov.b64 %fd204, {%r109, %r108};
setp.ge.f64 %p22, %fd48, %fd204;
mov.f64 %fd230, 0d3FD2000000000000;
@%p22 bra $L__BB9_30;
{
.reg .b32 %temp;
mov.b64 {%temp, %r110}, %fd48;
}
add.s32 %r111, %r110, -2097152;
mov.b64 %fd230, {%r109, %r111};
$L__BB9_30:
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
and.b32 %r113, %r131, 1;
setp.eq.b32 %p23, %r113, 1;
selp.f64 %fd217, %fd229, %fd216, %p23;
selp.f64 %fd218, %fd216, %fd229, %p23;
add.s32 %r114, %r131, 1;
and.b32 %r115, %r114, 2;
setp.eq.s32 %p24, %r115, 0;
neg.f64 %fd219, %fd217;
selp.f64 %fd220, %fd217, %fd219, %p24;
mul.rn.f64 %fd221, %fd206, %fd220;
cvt.rn.f32.f64 %f22, %fd221;
and.b32 %r116, %r131, 2;
setp.eq.s32 %p25, %r116, 0;
neg.f64 %fd222, %fd218;
selp.f64 %fd223, %fd218, %fd222, %p25;
mul.rn.f64 %fd224, %fd206, %fd223;
cvt.rn.f32.f64 %f21, %fd224;
cvt.rn.f32.f64 %f23, %fd27;
$L__BB9_31:
shl.b32 %r29, %r6, 2;
mad.lo.s32 %r30, %r5, %r52, %r29;
setp.ge.u32 %p26, %r29, %r52;
@%p26 bra $L__BB9_33;
mul.wide.u32 %rd7, %r30, 4;
add.s64 %rd8, %rd1, %rd7;
st.global.f32 [%rd8], %f24;
$L__BB9_33:
add.s32 %r117, %r29, 1;
setp.ge.u32 %p27, %r117, %r52;
@%p27 bra $L__BB9_35;
add.s32 %r118, %r30, 1;
mul.wide.u32 %rd9, %r118, 4;
add.s64 %rd10, %rd1, %rd9;
st.global.f32 [%rd10], %f23;
$L__BB9_35:
add.s32 %r119, %r29, 2;
setp.ge.u32 %p28, %r119, %r52;
@%p28 bra $L__BB9_37;
add.s32 %r120, %r30, 2;
mul.wide.u32 %rd11, %r120, 4;
add.s64 %rd12, %rd1, %rd11;
st.global.f32 [%rd12], %f22;
$L__BB9_37:
add.s32 %r121, %r29, 3;
setp.ge.u32 %p29, %r121, %r52;
@%p29 bra $L__BB9_39;
add.s32 %r122, %r30, 3;
mul.wide.u32 %rd13, %r122, 4;
add.s64 %rd14, %rd1, %rd13;
st.global.f32 [%rd14], %f21;
$L__BB9_39:
ret;
}
`;
