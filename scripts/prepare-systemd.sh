#!/bin/sh
# Prepares the tests on machines with systemd, as root on Debian: installs the tools, and makes two root file systems of Debian 12 without Node.js in
# node_modules/.cache/systole-systemd. `base` is the base of the container image, `machine` the disk of a new machine. The tests have no way out of
# their network, so whatever they install is put into apt's cache here.
set -eu
cd "$(dirname "$0")/.."
cache=$PWD/node_modules/.cache/systole-systemd
TOOLS="debootstrap systemd-container dpkg-dev rpm podman buildah crun iproute2"
# What a test may install on a machine.
OFFERED="nftables nginx haproxy postgresql libpam-systemd logrotate resource-agents curl nodejs rpm resource-agents-paf fence-agents ipmitool etcd-server ansible-core openssh-server"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C

if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
  echo "The tests on machines with systemd need root on Debian." >&2
  exit 1
fi
if [ "$(dpkg-query -W -f '${db:Status-Status}\n' $TOOLS 2>&1 | sort -u)" != installed ]; then
  apt-get -q update
  apt-get -q -y -o DPkg::Lock::Timeout=120 --no-install-recommends install $TOOLS
fi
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

rm -rf --one-file-system "$cache/made-by" "$cache/base" "$cache/machine"
mkdir -p "$cache"
unshare --mount debootstrap --variant=minbase bookworm "$cache/base" $(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
apt_in base update
apt_in base clean
apt_in base install --download-only iproute2 nftables

cp -a "$cache/base" "$cache/machine"
apt_in machine install systemd systemd-sysv dbus procps iproute2
apt_in machine install --download-only $OFFERED
systemctl --root="$cache/machine" --quiet enable systemd-networkd
systemctl --root="$cache/machine" --quiet disable apt-daily.timer apt-daily-upgrade.timer
mkdir -p "$cache/machine/var/log/journal"
rm -f "$cache/machine/var/lib/dbus/machine-id"
: >"$cache/machine/etc/machine-id"
: >"$cache/machine/etc/resolv.conf"
cp scripts/prepare-systemd.sh "$cache/made-by"
