# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
if(NOT PROMTACT_TESTS)
  return()
endif()
promtact_executable(chaos_subject SOURCES bug.cpp client.cpp detector.cpp disk.cpp link.cpp main.cpp server.cpp
  DEPENDS promtact::base promtact::raft promtact::raft_wire)
promtact_cold(chaos_subject)
if(NOT PROMTACT_SANITIZE)
  promtact_script_test(ChaosSubjects.WitnessesFailAndTwinsPass KERNEL LABELS kernel chaos TIMEOUT 900
    COMMAND python3 -B verification/chaos/subjects/witnesses_test.py "$<TARGET_FILE:promtact>"
            "$<TARGET_FILE:chaos_subject>")
endif()
