# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft SOURCES core/append.cpp core/configuration.cpp core/configuration_change.cpp
  core/configuration_codec.cpp core/configuration_entry.cpp core/configuration_log.cpp core/core.cpp core/describe.cpp
  core/election.cpp core/entries.cpp core/log.cpp core/membership.cpp core/memory_store.cpp core/message.cpp
  core/options.cpp core/output.cpp core/progress.cpp core/quorum.cpp core/reads.cpp core/recover.cpp
  core/removal.cpp core/repair.cpp
  core/replication.cpp core/snapshot.cpp core/status.cpp core/step.cpp core/take.cpp core/transfer.cpp core/validate.cpp
  DEPENDS promtact::base_pure)

# Cores with stores in memory, driven by hand.
if(PROMTACT_TESTS)
  promtact_test_support()
  add_library(raft_testing STATIC testing/network.cpp)
  promtact_test_settings(raft_testing)
  target_link_libraries(raft_testing PUBLIC promtact::raft promtact_test_main)
  target_include_directories(raft_testing PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}/testing")
endif()
promtact_script_test(Raft.AForgedProofOfDurabilityDoesNotCompile
  COMMAND sh raft/testing/forged_durable_test.sh LABELS unit script raft)

promtact_test(raft FILES regressions/bug_elections_test.cpp regressions/bug_membership_test.cpp
  regressions/bug_reads_test.cpp regressions/bug_replication_test.cpp regressions/bug_retries_test.cpp
  regressions/bug_snapshots_test.cpp regressions/bug_storage_test.cpp core/configuration_change_test.cpp
  core/configuration_codec_test.cpp core/configuration_test.cpp core/core_election_test.cpp core/core_feature_test.cpp
  core/core_random_test.cpp core/core_scenario_test.cpp core/embedding_test.cpp core/log_test.cpp core/quorum_test.cpp
  core/repair_test.cpp regressions/bug_liveness_test.cpp
  DEPENDS raft_testing promtact::raft_kv)
# Apart, since it replaces operator new of its program.
promtact_test(raft_allocations FILES core/allocation_test.cpp DEPENDS promtact::raft)
# Apart, so that the thread sanitizer need not build the others.
promtact_test(raft_threads FILES core/entries_thread_test.cpp DEPENDS promtact::raft)
promtact_bench(raft FILES core/core_bench.cpp DEPENDS promtact::raft)
add_subdirectory(interaction)
add_subdirectory(kv)
add_subdirectory(wire)
add_subdirectory(client)
