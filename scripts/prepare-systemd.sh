#!/bin/sh
# Prepares the tests on machines with systemd, as root on Debian: installs the tools, and makes root file systems without Node.js in
# node_modules/.cache/systole-systemd. `base` is the base of the container image, `debian-12` and `debian-13` are the disks of new machines. The tests
# have no way out of their network, so whatever they install is put into apt's cache here.
set -eu
cd "$(dirname "$0")/.."
cache=$PWD/node_modules/.cache/systole-systemd
TOOLS="debootstrap systemd-container dpkg-dev rpm podman buildah crun iproute2"
# What a test may install on a machine.
OFFERED="libatomic1 nftables nginx haproxy curl"
OFFERED_ON_12="postgresql libpam-systemd logrotate resource-agents nodejs rpm resource-agents-paf fence-agents ipmitool etcd-server ansible-core openssh-server"
OFFERED_ON_12="$OFFERED_ON_12 apache2 caddy squid bind9 bind9-dnsutils postfix mosquitto mosquitto-clients redis-server certbot pebble openssl"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C

if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
  echo "The tests on machines with systemd need root on Debian." >&2
  exit 1
fi
if [ "$(dpkg-query -W -f '${db:Status-Status}\n' $TOOLS 2>&1 | sort -u)" != installed ]; then
  apt-get -q update
  apt-get -q -y -o DPkg::Lock::Timeout=120 --no-install-recommends install $TOOLS
fi
node scripts/node-runtime.mjs >/dev/null
# Debian has no API server of Kubernetes. Without micromamba, the test of that guide is skipped.
kubernetes=$PWD/node_modules/.cache/systole-kubernetes
if [ ! -e "$kubernetes/bin/kubectl" ] && command -v micromamba >/dev/null; then
  micromamba create -q -y -p "$kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34
fi
if cmp -s scripts/prepare-systemd.sh "$cache/made-by"; then exit 0; fi

# Runs apt-get in a root file system. What it mounts or starts is gone afterwards.
apt_in() {
  root=$cache/$1
  shift
  unshare --mount --pid --fork --mount-proc="$root/proc" chroot "$root" \
    apt-get -q -y -o Acquire::Check-Valid-Until=false -o DPkg::Options::=--force-unsafe-io --no-install-recommends "$@"
}

# bootstrap NAME SUITE
bootstrap() {
  unshare --mount debootstrap --variant=minbase "$2" "$cache/$1" $(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
  apt_in "$1" update
  apt_in "$1" clean
}

# make_bootable NAME OFFERED_PACKAGES
make_bootable() {
  disk=$cache/$1
  apt_in "$1" install systemd systemd-sysv dbus procps iproute2
  apt_in "$1" install --download-only $2
  systemctl --root="$disk" --quiet enable systemd-networkd
  systemctl --root="$disk" --quiet disable apt-daily.timer apt-daily-upgrade.timer
  mkdir -p "$disk/var/log/journal"
  rm -f "$disk/var/lib/dbus/machine-id"
  : >"$disk/etc/machine-id"
  : >"$disk/etc/resolv.conf"
}

rm -rf --one-file-system "$cache"
mkdir -p "$cache"
bootstrap base bookworm
apt_in base install --download-only iproute2 libatomic1 nftables
cp -a "$cache/base" "$cache/debian-12"
make_bootable debian-12 "$OFFERED $OFFERED_ON_12"
bootstrap debian-13 trixie
make_bootable debian-13 "$OFFERED"
cp scripts/prepare-systemd.sh "$cache/made-by"
