#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Runs a bash script as root in an emulated Debian guest, and exits with the script's code.
#
#   verification/selftest/kernels/boot.sh {amd64,arm64}-{5.10,6.1,6.12} PORTABLE_FILE SCRIPT [DIRECTORY]
#
# The guest has systemd, cgroup v2, AppArmor, the account `user` with sudo, and no network device.
# The file is its `promtact`. /dev/vdd and an NVMe disk with 2 paths are empty. DIRECTORY appears
# as /share, and nothing else that the guest writes is kept. Neither root nor KVM is needed.
# Settings: GUESTS (where images are kept), MIRROR, TIMEOUT (seconds), APPEND (kernel arguments),
# DEVICES (more arguments for QEMU), REAL_TIME=1 (the guest has this host's clock, and so feels the emulation).
# Exits with 77 if a tool is missing, and with 125 if the guest could not run the script to its end.
set -Eeuo pipefail
trap 'exit 125' ERR
[[ $# == [34] && $1 =~ ^(amd64|arm64)-(5\.10|6\.1|6\.12)$ ]] || { sed -n '5,14s/^# \?//p' "$0" >&2; exit 2; }
export PATH=$PATH:/usr/sbin:/sbin
here=$(dirname "$(realpath "$0")")
guests=$(realpath -m "${GUESTS:-$here/../../../build/kernels/guests}")
guest=$1 architecture=${1%-*}

# These CPUs lack what is slowest to emulate: wide vectors and pointer authentication.
if [[ $architecture == amd64 ]]; then
  qemu=(qemu-system-x86_64 -M q35 -cpu Westmere)
  arguments=(console=ttyS0 tsc=reliable no_timer_check)
else
  qemu=(qemu-system-aarch64 -M 'virt,gic-version=3' -cpu neoverse-n1)
  arguments=(console=ttyAMA0)
fi
# The guest's clock counts 4 ns for each instruction, so its timeouts do not depend on this host's speed.
[[ ${REAL_TIME-} ]] || qemu+=(-icount shift=2)
# With random addresses, the emulator would translate a program again at each start.
arguments+=(norandmaps nokaslr quiet panic=-1 mitigations=off cryptomgr.notests udev.children_max=1
  systemd.unit=job.service systemd.default_timeout_start_sec=600 systemd.mask={getty,timers}.target
  systemd.mask={ldconfig,modprobe@{drm,configfs,efi_pstore},systemd-{binfmt,journal-flush,random-seed}}.service)

if ! hash "${qemu[0]}" apt-get depmod cpio xz zstd mke2fs python3 || { ((EUID != 0)) && ! hash fakeroot; }; then
  echo "the guests need Debian and: apt-get install qemu-system-x86 qemu-system-arm kmod cpio xz-utils" \
    "zstd e2fsprogs python3 fakeroot" >&2
  exit 77
fi

mkdir -p "$guests"
(cd "$guests" && flock "$architecture.lock" "$here/build_guest.sh" "$architecture" "${guest#*-}" >&2 </dev/null)
run=$(mktemp -d "$guests/run.XXXXXX")
trap 'rm -rf "$run"' EXIT
install -D "$2" "$run/local/bin/promtact"
install "$3" "$run/local/job"
if (($# == 4)); then ln -s "$(realpath -e "$4")" "$run/share"; else mkdir "$run/share"; fi
cd "$run"
mke2fs -q -t ext4 -d local local.img 1G >/dev/null
truncate -s 2G spare.img nvme.img
read -ra devices <<<"${DEVICES-}"
mkfifo input # It never ends: at the end of its input, QEMU would drop the output too.
TMPDIR=$run timeout --foreground -k 5 "${TIMEOUT:-1800}" "${qemu[@]}" -accel tcg -m 3072 \
  -nodefaults -nic none -display none -no-reboot -serial file:console \
  -kernel "../$guest/kernel" -initrd "../$guest/initramfs" -append "${arguments[*]} ${APPEND-}" \
  -drive "file=../$architecture/root.img,format=raw,if=virtio,snapshot=on" \
  -drive "file=../$guest/boot.img,format=raw,if=virtio,readonly=on" \
  -drive file=local.img,format=raw,if=virtio,cache=unsafe -drive file=spare.img,format=raw,if=virtio,cache=unsafe \
  -drive file=nvme.img,format=raw,if=none,id=disk,cache=unsafe -device nvme-subsys,id=paths \
  -device nvme,serial=1,subsys=paths -device nvme,serial=1,subsys=paths -device nvme-ns,drive=disk,nsid=1,shared=on \
  -virtfs local,path=share/.,mount_tag=share,security_model=none -device virtio-rng-pci -device virtio-serial-pci \
  -chardev stdio,id=output -device virtserialport,chardev=output,name=output \
  -chardev file,id=code,path=code -device virtserialport,chardev=code,name=code "${devices[@]}" <>input || true
[[ -s code ]] || { echo "the guest did not finish; the end of its console:"; tail -n 80 console; exit 125; } >&2
exit "$(<code)"
