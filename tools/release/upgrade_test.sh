#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# upgrade_test.sh PROMTACT: upgrades a running service from the last release to PROMTACT, and back.
# The release is built once from this repository's history, and kept in build/released/COMMIT.
set -euo pipefail
newer=$(realpath "${1:?usage: upgrade_test.sh PROMTACT}")
cd "$(dirname "$0")/../.."
release=$(sed -n 's/^RELEASE = "\(.*\)"/\1/p' tools/lint/tidy_rules/changes.py)
folder=$PWD/build/released/$release
if [[ ! -x $folder/promtact ]]; then
  if ! git cat-file -e "$release^{commit}"; then
    echo "unsupported: the history lacks the last release, $release; put its program at $folder/promtact"
    exit 77
  fi
  [[ -d $folder/source ]] || git clone --quiet --shared --no-checkout . "$folder/source"
  git -C "$folder/source" checkout --quiet --detach "$release"
  make -C "$folder/source" binary
  mv "$folder/source/build/release/bin/promtact" "$folder/promtact"
  rm -rf "$folder/source"
fi
if ! "$folder/promtact" version | grep "^revision *$release\$"; then
  echo "upgrade_test: $folder/promtact was not built from that commit; remove it" >&2
  exit 1
fi
python3 -B raft/service/tests/rolling_upgrade_test.py "$folder/promtact" "$newer"
