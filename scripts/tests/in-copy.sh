#!/bin/sh
# Runs a command in the checkout, but on a copy of SNAPSHOT that only its own processes see. Then writes to LIST what they have read: the kernel
# notes that in the access times of the copy, for every program. A folder counts if it was listed after the last change of the file $SYSTOLE_BEGUN.
# Usage, as root, in the checkout: unshare --mount in-copy.sh SNAPSHOT LIST COMMAND ...
set -eu
snapshot=$1 list=$2 checkout=$PWD
shift 2

copy=$snapshot.copy
mount -t tmpfs -o strictatime none "$copy"
cp -a "$snapshot/." "$copy"
for shared in node_modules .git; do
  [ -d $shared ] || continue
  mkdir "$copy/$shared"
  mount --bind $shared "$copy/$shared"
done
mount --move "$copy" "$checkout"
cd "$checkout"

export SYSTOLE_BEGUN="$list.begun"
touch "$list.copied" "$SYSTOLE_BEGUN"
# File times advance in ticks of the kernel.
sleep 0.02
status=0
"$@" || status=$?

find . -xdev \( -path ./node_modules -o -path ./.git \) -prune \
  -o -type d -anewer "$SYSTOLE_BEGUN" -printf '%P/\n' \
  -o -type f -anewer "$list.copied" ! -newer "$list.copied" -printf '%P\n' >"$list"
exit $status
