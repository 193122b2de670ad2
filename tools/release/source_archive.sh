#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# source_archive.sh DIRECTORY: writes the source archive of HEAD there, and prints its name. The same commit gives the
# same bytes. A build compares its files with the archive's SOURCES.sha256 to learn whether they were modified.
set -euo pipefail
out=$(realpath "${1:?usage: source_archive.sh DIRECTORY}")
cd "$(dirname "$0")/../.."
version=$(git show HEAD:CMakeLists.txt | sed -n 's/^project(promtact VERSION \([0-9.]*\).*/\1/p')
name=promtact-$version-$(git rev-parse --short=12 HEAD)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git archive --prefix=tree/ HEAD | tar -x -C "$work"
# As in a checkout, new results do not make the code modified.
(cd "$work/tree" && find . -path ./results -prune -o -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum) \
  >"$work/SOURCES.sha256"
git -c tar.umask=022 archive --prefix="$name/" --add-file="$work/SOURCES.sha256" HEAD | gzip -9n >"$work/archive"
mv "$work/archive" "$out/$name.tar.gz"
echo "$name.tar.gz"
