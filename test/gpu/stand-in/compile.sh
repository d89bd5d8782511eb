#!/bin/sh
# compile.sh OUTPUT ARGUMENT...: runs c++ with these arguments, unless OUTPUT is there. Tests that
# start together wait for the first one's compiler.
set -eu
output=$1
shift
source=$(cat)
exec 9> "$output.lock"
flock 9
[ ! -e "$output" ] || exit 0
printf '%s\n' "$source" | c++ "$@" -o "$output.new"
mv "$output.new" "$output"
