# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The checks that check us.
promtact_script_test(lint.rules_fire LABELS lint COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py")
promtact_script_test(Ci.SanitizersCoverTheChange LABELS lint COMMAND python3 .ci/affected_test.py)
promtact_script_test(Setup.NamesWhatEachJobLacks LABELS lint COMMAND tools/setup_test.sh)
