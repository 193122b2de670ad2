#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Under sudo, runs a command as the user who called sudo, if that user can write to this checkout.
# Otherwise it just runs the command.
#   tools/build/as_user.sh COMMAND...
#   tools/build/as_user.sh --applies    exits 0 if a command would run as that user
set -euo pipefail
checkout=$(dirname "$0")/../..

switch=()
if ((EUID == 0)) && [[ ${SUDO_UID-} =~ ^[1-9][0-9]*$ && ${SUDO_GID-} =~ ^[0-9]+$ ]]; then
  groups=--init-groups
  account=$(getent passwd "$SUDO_UID") || groups=--clear-groups
  switch=(setpriv --reuid "$SUDO_UID" --regid "$SUDO_GID" "$groups")
  "${switch[@]}" test -w "$checkout" 2>/dev/null || switch=()
fi
if [[ $1 == --applies ]]; then exit $((${#switch[@]} == 0)); fi
((${#switch[@]})) || exec "$@"

# The compiler cache is in the home directory, and PAM may have given root a private TMPDIR.
IFS=: read -r USER _ _ _ _ HOME _ <<<"$account"
export USER HOME LOGNAME=$USER
"${switch[@]}" test -w "${TMPDIR:-/tmp}" || unset TMPDIR TMP TEMP
"${switch[@]}" test -w "$HOME" || export CCACHE_DIR=${CCACHE_DIR:-$(realpath "$checkout")/build/ccache}
exec "${switch[@]}" "$@"
