#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# An unwind entry that covers no code can hide the entry of the function at the same address.
set -eu
readelf --debug-dump=frames "$1" | awk -F 'pc=|[.][.]' '
  / FDE / { entries++; if (($2 "") == ($3 "")) { print "empty: " $0; empty++ } }
  END { exit !(entries > 0 && empty == 0) }'
