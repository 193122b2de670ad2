#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# `make dist`: the source archive, the Debian, Python and npm packages, the portable file and its image, in dist/.
# dist/SHA256SUMS is written last, and lists only the files of this commit.
set -euo pipefail
cd "$(dirname "$0")/../.."
die() { echo "dist: $1" >&2; exit 1; }
[[ -e .git ]] || die "this is not a git checkout; \`make deb portable\` builds the packages from a source archive"
# The campaigns that `make gates` has added are part of no package.
changes=$(git status --porcelain | sed '\|^?? results/hosts/|d')
[[ -z $changes ]] || die "the files of a release must come from a commit; commit or stash these first:"$'\n'"$changes"

.ci/setup --for dist

mkdir -p dist
rm -f dist/SHA256SUMS
for verb in deb portable; do "${MAKE:-make}" --no-print-directory "$verb"; done
archive=$(tools/release/source_archive.sh dist)
version=$(build/release/bin/promtact version -short)
packages=$(/usr/bin/python3 -B engine/runtimes/build.py "$version" dist)
mapfile -t packages <<<"$packages"
cd dist
sha256sum "$archive" >"$archive.sha256"
sums=$(sha256sum "$archive" promtact{,-dev}"_${version}_$(dpkg --print-architecture).deb" \
  "promtact-$version-linux-$(uname -m)"{,.oci.tar} "${packages[@]}")
tee SHA256SUMS <<<"$sums"
echo "dist: this ran no test; results/RELEASE.md says at which commit each part of the release tests passed"
