# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The consumer projects are tests of the package: built from a clean install tree and inside another project.
promtact_script_test(consumer.find_package LABELS consumer slow TIMEOUT 900
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/consumers_test.sh" find_package "${PROJECT_BINARY_DIR}")
set_tests_properties(consumer.find_package PROPERTIES RESOURCE_LOCK install)
promtact_script_test(consumer.fetchcontent LABELS consumer slow
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/consumers_test.sh" fetchcontent "${PROJECT_SOURCE_DIR}")
promtact_script_test(consumer.pure LABELS consumer
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/consumers_test.sh" pure "${PROJECT_SOURCE_DIR}")
if(NOT TARGET example_paxos)
  add_subdirectory(paxos)
endif()
add_subdirectory(multipaxos)
if(TARGET promtact_raft_store)
  promtact_executable(example_raft_group SOURCES raft_group/main.cpp raft_group/member.cpp
    DEPENDS promtact::raft promtact::raft_kv promtact::raft_store)
  promtact_script_test(RaftGroup.GoesOnFromItsFiles LABELS unit
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/raft_group_test.sh" "$<TARGET_FILE:example_raft_group>")
endif()
add_subdirectory(queue_service)
promtact_executable(example_ping SOURCES ping/ping.cpp DEPENDS promtact::engine)
promtact_script_test(Ping.GetsItsAnswers COMMAND example_ping LABELS unit)

find_package(PkgConfig QUIET)
if(PKG_CONFIG_FOUND)
  pkg_check_modules(LIBRAFT QUIET IMPORTED_TARGET raft>=0.15 raft<0.16) # its header and its bug
endif()
set(libraft_sim "")
if(LIBRAFT_FOUND)
  promtact_executable(libraft_sim SOURCES libraft/main.cpp DEPENDS promtact::sim_main)
  target_link_libraries(libraft_sim PRIVATE PkgConfig::LIBRAFT)
  set(libraft_sim "$<TARGET_FILE:libraft_sim>")
endif()
if(NOT PROMTACT_SANITIZE) # the sweep is many times slower there
  promtact_script_test(Libraft.ASwarmSweepFindsItsLostWrite LABELS unit sim
    COMMAND python3 examples/libraft/sweep_test.py ${libraft_sim})
endif()

if(PROMTACT_TOOLS AND NOT PROMTACT_SANITIZE)
  promtact_script_test(GoNode.PassesAndItsBugIsFound LABELS unit script sim
    COMMAND python3 examples/go_node/sweep_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(Yjs.ReplicasConverge LABELS unit script sim
    COMMAND python3 examples/yjs/convergence_test.py "$<TARGET_FILE:promtact>")
endif()

if(PROMTACT_TOOLS AND PROMTACT_KERNEL AND NOT PROMTACT_SANITIZE)
  promtact_script_test(CiJobs.MatchTheProgram LABELS unit script
    COMMAND /usr/bin/python3 -B examples/ci/jobs_test.py "$<TARGET_FILE:promtact>" "$<TARGET_FILE:sim_node_fixture>")
  promtact_script_test(Findings.ReproducersRunAlone LABELS unit script
    COMMAND python3 -B verification/selftest/findings/findings_reproducers_test.py)
  promtact_script_test(Findings.RocksDBReproducersBuildAndTheirControlsPass LABELS unit script
    COMMAND python3 -B verification/selftest/findings/findings_rocksdb_test.py
            findings/rocksdb/ingest.cpp findings/rocksdb/reused_manifest.cpp findings/rocksdb/set_options.cpp)
  foreach(case IN ITEMS Checker OnRocksDB OnRedis OnNats)
    promtact_script_test(KeyValue.${case} LABELS unit script COMMAND python3 -B examples/kv/kv_test.py ${case})
  endforeach()
endif()

# The documented workflows, end to end.
function(promtact_workflow_tests label)
  foreach(case IN LISTS ARGN)
    promtact_script_test(Workflow.${case} LABELS ${label} workflow
      COMMAND tools/release/workflow_test.sh ${case} "${PROJECT_BINARY_DIR}")
  endforeach()
endfunction()
if(PROMTACT_TOOLS AND NOT PROMTACT_SANITIZE) # sanitizers exceed the time limits of gates and shrinking
  promtact_workflow_tests(sim APartitionedLeaderFailsItsProposals AFailureIsShrunkAndThePrintedCommandReplaysIt
                          ASimulatedProtocolLinksNoKernelLibrary)
  if(PROMTACT_KERNEL)
    promtact_workflow_tests(kernel CampaignsCanBeVerifiedAndCompared AnUnprivilegedGateNamesTheMissingCapability)
  endif()
endif()
