# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The parts of tools/release/nightly."""
