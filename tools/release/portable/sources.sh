#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Collects what the LGPL asks a distributor of the portable file to offer: Promtact's source at the
# file's revision, and Debian's source packages of the LGPL libraries at the linked versions.
#
#   tools/release/portable/sources.sh PORTABLE_FILE DIRECTORY [EMULATOR]
#
# MIRROR names a Debian archive to use instead of those in this machine's apt sources.
set -euo pipefail
(($# == 2 || $# == 3)) || { sed -n '5,10s/^# \?//p' "$0" >&2; exit 2; }
die() { echo "portable-sources: $1" >&2; exit 1; }
top=$(realpath "$(dirname "$0")/../../..")
program=("${@:3}" "$1")
machine=x86_64
[[ $("${program[@]}" version) != *linux/arm64* ]] || machine=aarch64
name=promtact-$("${program[@]}" version -short)-linux-$machine.sources
read -r _ revision modified < <("${program[@]}" version | grep ^revision)
[[ -z $modified ]] || die "$1 was not built from a clean commit, so its source is unknown"
mapfile -t wanted < <("${program[@]}" licenses | grep -E '^(elfutils|fuse3|glibc|libnl3|libseccomp)=')
((${#wanted[@]} == 5)) || die "$1 does not name the source packages of its 5 LGPL libraries"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/$name"
git -C "$top" archive --prefix=promtact/ -o "$work/$name/promtact-$revision.tar.gz" "$revision"

# shellcheck source=tools/release/portable/private_apt.sh
source "$top/tools/release/portable/private_apt.sh"
private_apt "$work" deb-src
(cd "$work/$name" && "${apt[@]}" source --only-source --download-only "${wanted[@]}") ||
  die "cannot download ${wanted[*]}; upgrade the packages and rebuild, or set MIRROR to an archive that has them"

mkdir -p "$2"
tar -C "$work" -cf "$work/archive" "$name"
mv "$work/archive" "$2/$name.tar"
echo "$2/$name.tar"
