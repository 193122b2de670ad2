# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_sim UNIT raft/sim SOURCES
  bounds.cpp client_command.cpp cluster.cpp ghost.cpp ghost_configurations.cpp ghost_leadership.cpp ghost_log.cpp
  ghost_promises.cpp goals.cpp impossible.cpp member.cpp nemesis.cpp operator.cpp promises.cpp protocol.cpp quorums.cpp
  requests.cpp search.cpp search_election.cpp search_history.cpp search_node.cpp settings.cpp sim_store.cpp wal_disk.cpp
  DEPENDS promtact::raft promtact::raft_kv promtact::raft_store promtact::sim_main)
promtact_test(raft_sim FILES
  bounds_test.cpp ghost_history_test.cpp ghost_test.cpp raft_sim_test.cpp search_test.cpp testing/lies.cpp wal_test.cpp
  DEPENDS promtact::raft_sim TIMEOUT 300)
promtact_test(raft_sim KIND slow FILES scenarios_test.cpp DEPENDS promtact::raft_sim)
promtact_library(raft_equivalence UNIT raft/sim SOURCES equivalence.cpp
  DEPENDS promtact::raft_sim promtact::engine_reference)
promtact_test(raft_equivalence FILES equivalence_test.cpp DEPENDS promtact::raft_equivalence)
promtact_test(raft_equivalence KIND campaign FILES equivalence_campaign.cpp DEPENDS promtact::raft_equivalence
  TIMEOUT 1200)
