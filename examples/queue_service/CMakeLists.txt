# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_executable(example_queue SOURCES main.cpp DEPENDS promtact::sim_main)
promtact_script_test(Queue.PassesAndItsBugsAreFoundShrunkAndReplayed LABELS unit sim
  COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/queue_test.py" "$<TARGET_FILE:example_queue>")
