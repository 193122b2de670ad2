# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(node_host UNIT verification/chaos/node_host
  SOURCES datagrams.cpp maelstrom_program.cpp node_program.cpp endpoints.cpp
  DEPENDS promtact::base
  PRIVATE promtact::chaos promtact::cli promtact::netns promtact::sim_main)
promtact_test(node_host FILES hosted_test.cpp
  DEPENDS promtact::node_host promtact::search promtact::scenario)
promtact_fuzz(node_host datagram_fuzz.cpp DEPENDS promtact::node_host)
foreach(suite IN ITEMS Liveness Workloads)
  promtact_script_test(ChaosPrograms.${suite} KERNEL TIMEOUT 900 LABELS kernel chaos
    COMMAND python3 -B verification/chaos/tests/hosted_test.py "$<TARGET_FILE:promtact>" ${suite})
endforeach()
if(NOT PROMTACT_SANITIZE)
  promtact_script_test(ChaosPrograms.Cpp KERNEL TIMEOUT 900 LABELS kernel chaos
    COMMAND env "NODE_FIXTURE=$<TARGET_FILE:sim_node_fixture>"
            python3 -B verification/chaos/tests/programs_test.py "$<TARGET_FILE:promtact>" Cpp)
endif()
foreach(suite IN ITEMS Template Properties Maelstrom)
  promtact_script_test(ChaosPrograms.${suite} KERNEL TIMEOUT 900 LABELS kernel chaos
    COMMAND python3 -B verification/chaos/tests/programs_test.py "$<TARGET_FILE:promtact>" ${suite})
endforeach()
