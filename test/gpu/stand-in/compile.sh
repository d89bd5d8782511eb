#!/bin/sh
# compile.sh FOLDER SOURCE...: compiles the stand-in into FOLDER, unless that is there. Standard
# input has the assembly of the functions that are not written. FLAGS and LIBRARIES go to c++,
# and ALIASES are the library's other names.
set -eu
folder=$1
shift
fallbacks=$(cat)
[ ! -e "$folder" ] || exit 0
rm -rf "$folder.building"
mkdir "$folder.building"
cd "$folder.building"
printf '%s\n' "$fallbacks" > fallbacks.s
# The library is preloaded, so any other name of it could replace one of TensorFlow's.
echo '{ global: cu[A-Z]*; cuda*; __cuda*; cublas*; cudnn*; nvml*; local: *; };' > exports
printf '%s\0' "$@" | xargs -0 -n1 -P "$(nproc)" c++ -std=c++20 -fPIC $FLAGS -c
c++ -shared -Wl,-Bsymbolic,--version-script=exports ./*.o fallbacks.s $LIBRARIES -o libcuda.so.1
rm ./*.o
for name in $ALIASES; do ln -s libcuda.so.1 "$name"; done
mv "$folder.building" "$folder"
