#!/bin/sh
# Prepares the tests in virtual machines, as root on Debian for amd64: installs qemu and the programs of DRBD, and writes Debian's kernel with an
# initial file system to node_modules/.cache/systole-machines. The kernel is not installed on this machine, and neither is sbd, whose
# package enables a service that can reset the machine.
set -eu
cd "$(dirname "$0")/.."
cache=$PWD/node_modules/.cache/systole-machines
init=$PWD/test/src/machines/init
PACKAGES="qemu-system-x86 drbd-utils resource-agents kmod e2fsprogs"
apt-cache show sbd >/dev/null 2>&1 || apt-get -q update
# The libraries that the program sbd needs.
PACKAGES="$PACKAGES $(apt-cache depends sbd | awk '$1 == "Depends:" && $2 ~ /^lib/ { print $2 }')"
MODULES="virtio_pci virtio_blk virtio_net virtio_console 9pnet_virtio 9p overlay crc32c_generic ext4 drbd softdog"

if [ "$(dpkg-query -W -f '${db:Status-Status}\n' $PACKAGES 2>&1 | sort -u)" != installed ]; then
  apt-get -q update
  DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=120 --no-install-recommends install $PACKAGES
fi
if [ "$cache/initrd" -nt "$init" ] && [ "$cache/initrd" -nt scripts/prepare-machines.sh ]; then exit 0; fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
chown _apt .
apt-get -q download busybox-static sbd "$(apt-cache depends linux-image-amd64 | awk '$1 == "Depends:" { print $2; exit }')"
for package in *.deb; do dpkg-deb --extract "$package" debian; done
version=$(ls debian/lib/modules)
depmod -b debian "$version"

mkdir -p initrd/modules "$cache"
cp debian/bin/busybox "$init" initrd
modprobe --dirname "$work/debian" --set-version "$version" --show-depends --all $MODULES |
  awk '$1 == "insmod" && !seen[$2]++ { printf "%s %02d.ko\n", $2, ++count }' |
  while read -r module name; do cp "$module" "initrd/modules/$name"; done
cp debian/usr/sbin/sbd "$cache/sbd"
cp debian/boot/vmlinuz-* "$cache/kernel"
(cd initrd && find . | ./busybox cpio -o -H newc) >initrd.cpio

# A build server that is a virtual machine itself may have /dev/kvm and still run no guest. Without a root file system the kernel ends at once.
accelerator=tcg
if timeout 10 qemu-system-x86_64 -accel kvm -nodefaults -display none -no-reboot -kernel "$cache/kernel" -append panic=-1 2>/dev/null; then
  accelerator=kvm
fi
echo $accelerator >"$cache/accelerator"
mv initrd.cpio "$cache/initrd"
