#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# make's shell under sudo in a user's checkout. Before and after each command, what root has in the
# folders that make writes goes to the user, who can then build, test and clean without sudo.
set -uo pipefail

# build/findings and build/published hold root file systems, whose owners matter. Another name of a
# file with several may be anywhere.
give_back() {
  find build dist results docs README.md -xdev \( -path build/findings -o -path build/published \) -prune \
    -o -uid 0 \( -type d -o -links 1 -type f,l \) -exec chown -h "$SUDO_UID:$SUDO_GID" {} + 2>/dev/null
}

# Python would cache its modules beside the sources, and git would replace its index.
export PYTHONDONTWRITEBYTECODE=1 GIT_OPTIONAL_LOCKS=0
give_back
# In the background, so that a signal from make can be passed on. The terminal's reach it directly.
(trap - INT QUIT && exec /bin/sh "$@") <&0 &
command=$!
trap : INT QUIT HUP
trap 'kill "$command"' TERM
while wait "$command"; status=$?; kill -0 "$command" 2>/dev/null; do :; done
give_back
exit "$status"
