#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Builds what boot.sh needs for one guest, in the current directory, unless it is there already.
#
#   build_guest.sh amd64|arm64 5.10|6.1|6.12
#
# The root is Debian 12, and the kernel is that of Debian 11, 12 or 13. Packages are only unpacked:
# none of their programs runs here, so a foreign architecture needs no emulation.
set -euo pipefail
((EUID == 0)) || exec fakeroot "$0" "$@"
umask 022
declare -A suites=([5.10]=bullseye [6.1]=bookworm [6.12]=trixie)
architecture=$1 guest=$1-$2 kernel_suite=${suites[$2]}
packages=('?essential' mawk mount systemd-sysv udev dbus libpam-systemd sudo kmod procps iproute2 netbase
  python3 redis-server e2fsprogs xfsprogs btrfs-progs dmsetup fuse3 strace busybox-static
  apparmor podman crun netavark iptables mdadm lvm2 cryptsetup-bin smartmontools)
work=$(mktemp -d "$PWD/unfinished.XXXXXX")
trap 'rm -rf "$work"' EXIT

# Sets the options `apt` to an apt state of our own.
use_suite() { # SUITE
  mkdir -p "$work"/{lists,archives}/partial
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
    "${MIRROR:-http://deb.debian.org/debian} $1 main" >"$work/sources.list"
  apt=(-o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=/dev/null
    -o "Dir::State=$work" -o Dir::State::status=/dev/null -o "Dir::Cache=$work" -o Acquire::Languages=none
    -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o APT::Sandbox::User=root)
  apt-get -qq "${apt[@]}" update
}

unpack() { # DIRECTORY PACKAGE...
  local package name
  for name in bin sbin lib; do mkdir -p "$1/usr/$name" && ln -s "usr/$name" "$1/$name"; done
  for package in "${@:2}"; do
    dpkg-deb --fsys-tarfile "$package" | tar -xC "$1" --keep-directory-symlink \
      --exclude=./usr/share/{doc,man,locale} \
      --exclude='*/kernel/'{sound,drivers/{gpu,media,staging,infiniband,iio,usb,net/{wireless,ethernet}}}
  done
}

# Does in the current directory what the packages' scripts and the installer would have done.
configure() {
  local name
  mkdir -p usr/local/bin srv/user share mnt
  chown 1000:1000 srv/user
  { cat usr/share/base-passwd/passwd.master; echo 'user:*:1000:1000::/srv/user:/bin/bash'
    echo 'messagebus:*:100:101::/nonexistent:/usr/sbin/nologin'; } >etc/passwd
  { cat usr/share/base-passwd/group.master; printf '%s\n' 'user:*:1000:' 'messagebus:*:101:'; } >etc/group
  echo 'user ALL=(ALL:ALL) NOPASSWD: ALL' >etc/sudoers.d/user
  for name in auth account password session session-noninteractive; do
    echo "${name%-*} required pam_unix.so" >"etc/pam.d/common-$name"
  done
  cp usr/share/libc-bin/nsswitch.conf usr/share/base-files/profile etc
  echo stock >etc/hostname
  echo '127.0.0.1 localhost stock' >etc/hosts
  echo 'tmpfs /tmp tmpfs nosuid,nodev 0 0' >etc/fstab
  tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
  touch etc/resolv.conf
  ln -s mawk usr/bin/awk
  for name in iptables ip6tables; do ln -s xtables-nft-multi "usr/sbin/$name"; done
  rm -rf var/run var/lock
  ln -s ../run ../run/lock var
  ln -s ../../boot/modules usr/lib/modules
  # Another version of Python writes files that the guest ignores, which only costs it time.
  python3 -m compileall -qq -s "$PWD" -p / "$PWD/usr/lib/python3.11" || true
}

add_job_service() {
  cat >etc/systemd/system/job.service <<'UNIT'
[Unit]
Requires=multi-user.target
After=multi-user.target
[Service]
Environment=HOME=/root PROMTACT=/usr/local/bin/promtact
WorkingDirectory=/root
IgnoreSIGPIPE=no
ExecStart=/sbin/run-job
UNIT
  install /dev/stdin usr/sbin/run-job <<'JOB'
#!/bin/bash
udevadm settle
{ bash /usr/local/job; echo $? >/dev/virtio-ports/code; sleep 1; echo o >/proc/sysrq-trigger; } 2>&1 |
  cat >/dev/virtio-ports/output
JOB
}

build_root() {
  use_suite bookworm
  apt-get -qq "${apt[@]}" install --download-only --no-install-recommends "${packages[@]}" usr-is-merged
  unpack "$work/root" "$work"/archives/*.deb
  (cd "$work/root"; configure; add_job_service)
  mkdir "$work/$architecture"
  cp "$work/root/bin/busybox" "$work/$architecture"
  mke2fs -q -t ext4 -d "$work/root" "$work/$architecture/root.img" 8G >/dev/null
  echo "${packages[*]}" >"$work/$architecture/packages"
  rm -rf "$architecture"
  mv "$work/$architecture" .
}

# Under emulation, an x86 kernel takes longer to decompress itself than to boot.
# Source: Documentation/arch/x86/boot.rst, setup_sects, payload_offset and payload_length
uncompressed() { # VMLINUZ
  local sectors offset length
  [[ $architecture == amd64 ]] || { cat "$1"; return; }
  sectors=$(od -An -tu1 -j0x1f1 -N1 "$1")
  read -r offset length < <(od -An -tu4 -j0x248 -N8 "$1")
  dd if="$1" of="$work/payload" bs=1M iflag=skip_bytes,count_bytes status=none \
    skip=$(((sectors + 1) * 512 + offset)) count=$((length - 4))
  xz -dc "$work/payload" 2>/dev/null || zstd -qdc "$work/payload"
}

initramfs() { # RELEASE
  local file number=100
  mkdir -p "$work"/initramfs/{dev,new}
  modprobe -d "$work/kernel" -S "$1" --show-depends -a virtio_{pci,blk,console} crc32c_generic ext4 9pnet_virtio 9p |
    awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
    while read -r file; do
      number=$((number + 1))
      xz -dcf "$file" >"$work/initramfs/$number.ko"
    done
  cp "$architecture/busybox" "$work/initramfs"
  install /dev/stdin "$work/initramfs/init" <<'INIT'
#!/busybox sh
for module in /*.ko; do /busybox insmod "$module"; done
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 -o noinit_itable /dev/vda /new
/busybox mount -t ext4 -o ro /dev/vdb /new/boot
/busybox mount -t ext4 -o noinit_itable /dev/vdc /new/usr/local
/busybox mount -t 9p -o trans=virtio,msize=262144 share /new/share
exec /busybox switch_root /new /sbin/init
INIT
  (cd "$work/initramfs" && find . | cpio --quiet -o -H newc)
}

build_kernel() {
  local package release
  use_suite "$kernel_suite"
  package=$(apt-cache "${apt[@]}" depends "linux-image-$architecture" | awk '$2 ~ /^linux-image-[0-9]/ { print $2 }')
  release=${package#linux-image-}
  (cd "$work" && apt-get -qq "${apt[@]}" download "$package")
  unpack "$work/kernel" "$work/$package"_*.deb
  depmod -b "$work/kernel" "$release"
  mkdir "$work/$guest"
  uncompressed "$work/kernel/boot/vmlinuz-$release" >"$work/$guest/kernel"
  initramfs "$release" >"$work/$guest/initramfs"
  mv "$work/kernel/usr/lib/modules" "$work/kernel/boot"
  mke2fs -q -t ext4 -d "$work/kernel/boot" "$work/$guest/boot.img" 1G >/dev/null
  mv "$work/$guest" .
}

grep -qsxF "${packages[*]}" "$architecture/packages" || build_root
[[ -d $guest ]] || build_kernel
