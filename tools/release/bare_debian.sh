#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Runs make targets on a clone of the last commit in a minimal Debian chroot. A machine that has
# built before hides a missing package; this does not. An argument that ends in .deb is installed
# with apt instead. `promtact gates` and the quick starts of the installed guides then run while the
# clone is hidden; those that compile need promtact-dev among the packages.
#
#   tools/release/bare_debian.sh [target or package ...]      for example: gates test
#
# Environment: MIRROR (default: the first http(s) Debian mirror of this machine's apt sources),
# SUITE (bookworm, the default, is Debian 12; trixie is Debian 13),
# SUITE_GCC=1 takes the suite's own GCC, and only CMake and Node.js from .ci/toolchain,
# CHROOT (default: a temporary folder that is removed), KEEP=1 keeps it,
# SKIP (a regular expression of quick start commands to leave out),
# TLA2TOOLS_JAR (without it the quick starts of `promtact verify` are skipped).
# Exits 0 when everything worked, 1 when not, 77 when this machine cannot do it.
set -euo pipefail
repository=$(cd "$(dirname "$0")/../.." && pwd)

skip() {
  echo "bare_debian: skipped: $1"
  exit 77
}
[[ $(id -u) == 0 ]] || skip "needs root (chroot and debootstrap)"
command -v debootstrap >/dev/null || skip "needs debootstrap (apt-get install debootstrap)"
command -v micromamba >/dev/null || skip "needs micromamba"
unshare --mount true 2>/dev/null || skip "needs CAP_SYS_ADMIN for a mount namespace"

mirror=${MIRROR:-$(cat /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources} 2>/dev/null |
  grep -Ev '^\s*#' | grep -Eo 'https?://[^ ]+/debian/?( |$)' | head -n 1 | tr -d ' ' || true)}
[[ -n $mirror ]] || skip "no Debian mirror found in /etc/apt; set MIRROR"

root=${CHROOT:-$(mktemp -d /var/tmp/promtact-bare.XXXXXX)}
# Everything is mounted in a private mount namespace, which ends with its last process: nothing
# below is left mounted whatever happens, and the folder can be removed safely.
cleanup() { [[ -n ${KEEP-} ]] || rm -rf --one-file-system "$root"; }
trap cleanup EXIT

suite=${SUITE:-bookworm}
began=$SECONDS
if [[ ! -x $root/usr/bin/apt-get ]]; then
  debootstrap --variant=minbase --include=git,make,ca-certificates "$suite" "$root" "$mirror"
fi
chmod 755 "$root" # mktemp gives 700, and with that no other user can open any path in the chroot
echo "deb $mirror $suite main" >"$root/etc/apt/sources.list"
# Proxies and clock tolerance of this machine's apt, which the chroot shares.
apt-config dump | grep -E '^Acquire::(http|https|Check)' >"$root/etc/apt/apt.conf.d/90host" || true
cp /etc/resolv.conf "$root/etc/resolv.conf"
cp /etc/hosts "$root/etc/hosts"
rm -rf "$root/src"
git clone --quiet --no-local "$repository" "$root/src"
mkdir "$root/src/dist"
# The toolchain names its own folder, so that has the same path inside the chroot and outside.
if [[ ! -e $root/toolchain ]]; then
  folder=$(realpath "$root")/toolchain
  "$repository/.ci/toolchain" "$folder"
  if [[ ${SUITE_GCC-} == 1 ]]; then rm "$folder"/bin/{gcc,cc,g++,c++,gcov}; fi
  mkdir -p "$root${folder%/*}"
  ln -s /toolchain "$root$folder"
fi
for target in "$@"; do
  if [[ $target == *.deb ]]; then cp "$target" "$root/src/dist"; fi
done
printf '%s' "${SKIP-}" >"$root/skip"
rm -f "$root/tla2tools.jar"
if [[ -n ${TLA2TOOLS_JAR-} ]]; then cp "$TLA2TOOLS_JAR" "$root/tla2tools.jar"; fi
# Packages must not start servers: the chroot shares this machine's network.
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
echo "bare_debian: base system and clone after $((SECONDS - began)) s"

cat >"$root/run.sh" <<'INSIDE'
set -euo pipefail
export HOME=/root PATH=/toolchain/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
cd /src
if compgen -G 'dist/*.deb' >/dev/null; then
  apt-get update -q
  add() { DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "$@"; }
  add ./dist/*.deb
  cp tools/release/quick_starts.py /
  cd /srv
  mount -t tmpfs tmpfs /src
  promtact gates || (($? == 77)) # the disk may be in use
  # What the packages recommend, and the servers that the guides name.
  # shellcheck disable=SC2046
  add $(dpkg-query -W -f '${Recommends} ' 'promtact*' | sed 's/([^)]*)//g; s/,//g') \
    etcd-server redis-server
  skip=$(cat /skip)
  if [[ -d /usr/include/promtact ]] && grep -q '^Version: 0\.15' <(apt-cache show libraft-dev); then
    add libraft-dev
  else
    skip+="${skip:+|}libraft"
  fi
  [[ -d /usr/include/promtact ]] || skip+='|cmake |example_queue'
  if [[ -e /tla2tools.jar ]]; then
    add default-jre-headless
    export TLA2TOOLS_JAR=/tla2tools.jar
  fi
  python3 /quick_starts.py /usr/share/doc/promtact --skip "$skip"
  umount /src
  cd /src
fi
for target in "$@"; do
  [[ $target != *.deb ]] || continue
  before=$SECONDS
  # shellcheck disable=SC2086 # a target may carry variables: 'build PRESET=pure'
  make $target
  echo "bare_debian: make $target took $((SECONDS - before)) s"
done
INSIDE
if (($# == 0)); then set -- build; fi
# shellcheck disable=SC2016 # expanded by the inner shell
unshare --mount --pid --fork --kill-child --propagation private bash -c '
  set -e
  root=$1
  shift
  mount --bind "$root" "$root" # tests look for / in the mount table
  mount -t proc proc "$root/proc"
  mount --rbind /sys "$root/sys"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs tmpfs "$root/run"
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin TERM="${TERM-dumb}" \
    chroot "$root" /bin/bash /run.sh "$@"
' bare "$root" "$@"
echo "bare_debian: passed in $((SECONDS - began)) s"
