# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_kv UNIT raft/kv SOURCES
  command.cpp session_table.cpp snapshot_loader.cpp snapshot_writer.cpp state_machine.cpp value_map.cpp
  DEPENDS promtact::base_pure)
promtact_test(raft_kv FILES
  command_test.cpp cut_map_test.cpp hostile_bytes_test.cpp session_test.cpp snapshot_test.cpp state_machine_test.cpp
  value_map_test.cpp
  DEPENDS promtact::raft_kv allocation_peak)
promtact_fuzz(raft command_fuzz.cpp DEPENDS promtact::raft_kv)
promtact_fuzz(raft kv_snapshot_fuzz.cpp DEPENDS promtact::raft_kv)
promtact_bench(raft_kv FILES kv_bench.cpp DEPENDS promtact::raft_kv)
