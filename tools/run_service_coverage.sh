#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Another name of `run_coverage.sh service [SEEDS]`, which released manuals use.
exec "$(dirname "$0")/run_coverage.sh" service "$@"
