#!/bin/sh
# Installs the Debian package in build/ once for all machines with systemd: `installed` is a layer over the disk `debian-12` of
# scripts/prepare-systemd.sh. It also has the package's file, in /root.
set -eu
cd "$(dirname "$0")/.."
deb=$(echo "$PWD"/build/systole_*.deb)
cd node_modules/.cache/systole-systemd
export DEBIAN_FRONTEND=noninteractive LC_ALL=C

rm -rf --one-file-system installing
mkdir installing installing/layer installing/work installing/root
unshare --mount --pid --fork sh -ec '
  mount -t overlay -o lowerdir=debian-12,upperdir=installing/layer,workdir=installing/work overlay installing/root
  mount -t proc proc installing/root/proc
  cp "$0" installing/root/root/
  chroot installing/root apt-get -qq -y -o DPkg::Options::=--force-unsafe-io --no-install-recommends install "/root/${0##*/}"' "$deb"
rm -rf --one-file-system installed
mv installing/layer installed
rm -r installing
