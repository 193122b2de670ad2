#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# .ci/setup against this machine's package database. Installs nothing.
set -euo pipefail
command -v apt-get >/dev/null || { echo "needs apt"; exit 77; }
list=$(mktemp)
tools=$(mktemp -d)
trap 'rm -rf "$list" "$tools"' EXIT
cat >"$list" <<'ROWS'
promtact-absent|bash 1    build required the second alternative is installed
promtact-extra       0    build optional not in any release
promtact-needed      0    test  required only for tests
dpkg                 9999 lint  required too old
ROWS

# expect STATUS PATTERN ARGUMENT...
expect() {
  local status=0 output
  output=$(.ci/setup --check --list "$list" "${@:3}" 2>&1) || status=$?
  [[ $status == "$1" && $output =~ $2 ]] && return
  echo "setup ${*:3}: expected exit $1 and /$2/, got exit $status: $output"
  exit 1
}
expect 0 '^$' --for build
expect 1 'apt-get install --no-remove --no-install-recommends promtact-needed$' --for test
expect 1 'missing: dpkg 9999 or later.*podman build --output dist' --for lint
expect 2 'takes build, test, dist, suite or lint' --for gates

# `make dist` fails without any one of its packages, so each must be a reason to install.
while read -r row; do
  echo "promtact-absent ${row#* }" >"$tools/list"
  list=$tools/list expect 1 'missing: promtact-absent' --for dist
done < <(awk '$3 == "dist"' .ci/packages.txt)
rm "$tools/list"

# The compiler on the PATH counts, whatever package is installed.
prints() { rm -f "$tools/$1" && printf '#!/bin/sh\nprintf "%s"\n' "$2" | install /dev/stdin "$tools/$1"; }
echo 'g++ 9999 build required the compiler' >"$tools/list"
prints g++ 9999.1.0
PATH=$tools:$PATH list=$tools/list expect 0 '^$' --for build
echo 'g++ 2 build required the compiler' >"$tools/list"
prints g++ 1.9.0
PATH=$tools:$PATH list=$tools/list expect 1 'missing: g[+][+] 2 or later' --for build
rm "$tools/list" "$tools/g++"

# A server that already has a systemd unit is left alone.
printf '%s 9999 build required a server\n' etcd-server nats-server postgresql-15 >>"$list"
ln -s /bin/false "$tools/systemctl"
PATH=$tools:$PATH expect 1 'missing: etcd-server' --for build
ln -sf /bin/true "$tools/systemctl"
PATH=$tools:$PATH expect 0 '^$' --for build

# A host with dnf instead of apt, whose rpm finds nothing installed.
for tool in awk dirname grep id; do ln -s "$(command -v $tool)" "$tools"; done
for tool in dnf rpm; do ln -s /bin/false "$tools/$tool"; done
PATH=$tools list=.ci/packages.txt expect 1 "dnf install .*'gcc-c.*'cmake'.*'liburing-devel'" --for build

# RHEL 9 has g++ 11. A newer one from dnf or on the PATH lets set-up go on.
prints dnf '8.5.0\n11.5.0\n'
PATH=$tools expect 1 'dnf offers 11.*nothing was installed.*podman build --output dist' --for build
prints g++ 16.1.0
PATH=$tools expect 1 'dnf install' --for build
prints g++ 11.5.0
prints dnf '16.2.1\n9.1.0\n'
PATH=$tools expect 1 'dnf install' --for build

if awk '$3 == "build" { print $1 }' .ci/packages.txt | grep -E 'tidy|format|chromium|fio|etcd'; then
  echo "make gates must install no linter, browser or benchmark peer"
  exit 1
fi
if awk '$3 == "test" { print $1 }' .ci/packages.txt | grep -E 'golang|rust|cargo|mpi|postgres'; then
  echo "make test must install no toolchain or server that only the other levels use"
  exit 1
fi
