# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Which code is compiled with -Og, and which folders are compiled together with their subfolders.
# README.md gives the reasons.

# Flags, reports and stored results.
promtact_cold(promtact promtact_cli promtact_evidence promtact_fleet promtact_gates promtact_gates_commands
              promtact_harness promtact_host promtact_http promtact_scenario promtact_service_main promtact_templates
              promtact_maintainer promtact_scoreboard promtact_wal_tools raft_interaction_files)
promtact_cold_folders(promtact_sim_main commands report shrink)
# Code that waits for the kernel or for other programs.
promtact_cold(promtact_block promtact_chaos promtact_chaos_network promtact_cluster promtact_compose
              promtact_crash_model promtact_ebpf promtact_host_gates promtact_netns promtact_node_host promtact_peer
              promtact_powercut promtact_probe promtact_sandbox promtact_search promtact_sync_trace promtact_watch
              promtact_workload)
promtact_cold_folders(promtact_base host os)
# Checks that are short at any level.
promtact_cold(example_ping example_raft_group promtact_equivalence raft_mutants)
# The simulated hosts and clients of the service: at -Og a sweep takes a third longer, at -O1 3 %.
if(PROMTACT_COLD_FLAGS AND TARGET promtact_service_sim)
  target_compile_options(promtact_service_sim PRIVATE -O1)
endif()

promtact_whole(promtact promtact_catalog promtact_crash_model promtact_gates promtact_host_gates
               promtact_maintainer promtact_powercut promtact_raft_service promtact_raft_sim promtact_service_sim
               promtact_tla promtact_wal promtact_wal_uring sim_slow_tests)
